#include "redis_compat/cluster/watchdog.h"

#include <algorithm>
#include <utility>

#include "redis_compat/cluster/busy_sender.h"
#include "store/base/hash.h"
#include "store/cluster/failover/lease.h"
#include "store/cluster/topology/failover_timeout.h"
#include "store/cluster/topology/features.h"

namespace cloakroom {
namespace {

constexpr TimeMs kElectionMs = 2000;  // from the failover timeout until requests are sent again

/// A hash of at most the last `size` bytes of a request, with their number in the low byte. So the
/// fingerprint of EXEC also matches the transaction that ends with it.
uint64_t FingerprintOf(std::string_view request, uint8_t size) {
  request.remove_prefix(request.size() - std::min<size_t>(request.size(), size));
  return HashBytes(request, 0) << 8 | request.size();
}

}  // namespace

Watchdog::Watchdog(Clock& clock, Scheduler& scheduler, SideLoop& side)
    : clock_(clock),
      side_(side),
      pulse_(std::make_shared<LoopPulse>()),
      sender_(std::make_shared<std::unique_ptr<BusySender>>()),
      timer_(scheduler.MakeTimer([this] { Beat(); })) {
  Beat();
  side.Post([&clock, &side, pulse = pulse_, sender = sender_] {
    *sender = std::make_unique<BusySender>(clock, side, pulse);
  });
}

Watchdog::~Watchdog() {
  side_.Post([sender = sender_] { sender->reset(); });
}

void Watchdog::Beat() {
  timer_->StartRound(Lease::kAskMs);
  const int64_t now_us = clock_.BootUs();
  pulse_->beat_us = now_us;
  std::erase_if(suspects_, [now_us](const auto& each) { return each.second < now_us; });
  AddSuspect(pulse_->reported.exchange(0));
}

void Watchdog::Configure(const Topology& topology, LinkIdentity self, uint64_t run) {
  using Mode = BusySender::Mode;
  suspect_ms_ = FailoverTimeoutMs(topology) + kElectionMs;
  const NodeId id = self.node;
  const TopologyShard* const shard = topology.ShardWith(id);
  const bool leads = shard != nullptr && shard->primary == id && shard->run == run;
  const bool concerns_all = leads || HasNode(topology.voters, id);
  self.namesakes = nullptr;  // belongs to the main loop
  BusySender::Plan plan{.self = std::move(self), .run = run, .list = topology.list};
  if (leads) plan.led.push_back({.id = shard->id, .epoch = shard->epoch});
  for (const TopologyNode& node : topology.nodes) {
    if (node.id == id) continue;
    const bool votes = HasNode(topology.voters, node.id);
    if (!Supports(node, Feature::kBusyNotices)) {
      if (leads) plan.targets[node.id] = {node.link_address(), Mode::kLongGrant};
    } else if (concerns_all || votes || (shard != nullptr && shard->primary == node.id)) {
      plan.targets[node.id] = {node.link_address(),
                               leads && votes ? Mode::kConnected : Mode::kOnDemand};
    }
  }
  side_.Post([sender = sender_, next = std::move(plan)]() mutable {
    (*sender)->SetPlan(std::move(next));
  });
}

void Watchdog::SetRunningRequest(std::string_view request) {
  pulse_->running.store(request.empty() ? 0 : FingerprintOf(request, UINT8_MAX),
                        std::memory_order_relaxed);
}

void Watchdog::AddSuspect(uint64_t fingerprint) {
  if (fingerprint != 0) suspects_[fingerprint] = clock_.BootUs() + suspect_ms_ * 1000;
}

bool Watchdog::IsSuspect(std::string_view request) const {
  return std::ranges::any_of(suspects_, [request](const auto& each) {
    return FingerprintOf(request, static_cast<uint8_t>(each.first)) == each.first;
  });
}

}  // namespace cloakroom
