#include "store/cluster/node/watchdog.h"

#include <set>
#include <utility>

#include "store/base/hash.h"
#include "store/cluster/failover/lease.h"
#include "store/cluster/failover/liveness.h"
#include "store/cluster/node/busy_sender.h"
#include "store/cluster/topology/failover_timeout.h"

namespace cloakroom {
namespace {

// The longest time from the failover timeout until requests are resent, even if the voters are
// busy.
constexpr TimeMs kElectionMs = Liveness::kBusyMaxMs + 2000;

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
  const bool is_voter = HasNode(topology.voters, id);
  std::set<NodeId> waiting;  // the primaries that need this node's grants or acknowledgements
  for (const TopologyShard& each : topology.shards)
    if (is_voter || &each == shard) waiting.insert(each.primary);
  // Only the main loop may use the guards.
  self.namesakes = nullptr;
  self.builds = nullptr;
  BusySender::Plan plan{.self = std::move(self), .run = run};
  if (leads) plan.led.push_back({.id = shard->id, .epoch = shard->epoch});
  for (const TopologyNode& node : topology.nodes) {
    if (node.id == id) continue;
    if (HasNode(topology.voters, node.id)) {
      plan.targets[node.id] = {node.link_address(), leads ? Mode::kConnected : Mode::kOnDemand};
    } else if (waiting.contains(node.id)) {
      plan.targets[node.id] = {node.link_address(), Mode::kQueued};
    } else if (leads || is_voter) {
      plan.targets[node.id] = {node.link_address(), Mode::kBystander};
    }
  }
  side_.Post([sender = sender_, next = std::move(plan)]() mutable {
    (*sender)->SetPlan(std::move(next));
  });
}

void Watchdog::SetRunningRequest(std::string_view request) {
  pulse_->running.store(request.empty() ? 0 : HashBytes(request, 0), std::memory_order_relaxed);
}

void Watchdog::AddSuspect(uint64_t fingerprint) {
  if (fingerprint != 0) suspects_[fingerprint] = clock_.BootUs() + suspect_ms_ * 1000;
}

bool Watchdog::IsSuspect(std::string_view request) const {
  return !suspects_.empty() && suspects_.contains(HashBytes(request, 0));
}

}  // namespace cloakroom
