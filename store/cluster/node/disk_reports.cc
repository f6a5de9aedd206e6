#include "store/cluster/node/disk_reports.h"

#include <algorithm>
#include <string>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

constexpr TimeMs kFasterDiskFactor = 4;
// The longest disk stall that an election tolerates. A vote and the start of an epoch each take two
// syncs, and time out after 5 s.
constexpr TimeMs kElectionStallMaxMs = 2400;
// Pauses between handover attempts, each of which delays the reads that a full disk still allows.
constexpr TimeMs kHungRetryMs = 2000;
constexpr TimeMs kFullRetryMs = 10'000;

// A disk report must stay valid even if the next report is lost.
static_assert(DiskReports::kExpiryMs > 2 * DiskReports::kRepeatMs);

}  // namespace

void DiskReports::Update(const Topology& topology, Report own, TimeMs wait_ms) {
  own_ = own;
  wait_ms_ = wait_ms;
  if (own == Report() && sent_ == Report()) [[likely]]
    return;
  const int64_t now_us = clock_.MonotonicUs();
  if (own.state == sent_.state && now_us < repeat_us_) return;
  sent_ = own;
  repeat_us_ = now_us + kRepeatMs * 1000;
  std::string payload;
  AppendVarint(payload, static_cast<uint64_t>(own.state));
  AppendVarint(payload, static_cast<uint64_t>(own.stall_ms));
  for (const TopologyNode& node : topology.nodes)
    if (node.id != self_) send_(node.id, payload);
}

void DiskReports::OnMessage(NodeId from, std::string_view payload) {
  ByteReader in(payload);
  const uint64_t state = in.Varint();
  const uint64_t stall_ms = std::min<uint64_t>(in.Varint(), INT32_MAX);
  if (!in.ok() || state > static_cast<uint64_t>(DiskState::kFull)) return;
  received_[from] = {{static_cast<DiskState>(state), static_cast<TimeMs>(stall_ms)},
                     clock_.MonotonicUs() + kExpiryMs * 1000};
}

DiskReports::Report DiskReports::Of(NodeId node) const {
  if (node == self_) return own_;
  const auto found = received_.find(node);
  if (found == received_.end() || clock_.MonotonicUs() >= found->second.expires_us) return {};
  return found->second.report;
}

TimeMs DiskReports::HungMs(NodeId node) const {
  const Report report = Of(node);
  return report.state == DiskState::kHung ? report.stall_ms : 0;
}

bool DiskReports::AreOthersImpaired(const Topology& topology, SinceContact since_contact_ms) const {
  bool any = own_.state == DiskState::kFull;
  for (const TopologyNode& node : topology.nodes) {
    if (node.id == self_ || node.witness || node.standby) continue;
    if (Of(node.id) != Report())
      any = true;
    else if (IsAlive(since_contact_ms(node.id)))
      return false;
  }
  return any;
}

bool DiskReports::MayTakeOver(const Topology& topology, NodeId node) const {
  if (InjectBug(Bug::kFlapsOnSlowDisks)) return true;
  if (Of(node).state != DiskState::kOk) return false;
  if (own_.state == DiskState::kOk) return true;
  const auto is_faster = [&](NodeId other) {
    const Report report = Of(other);
    if (report.stall_ms > kElectionStallMaxMs) return false;
    return own_.state == DiskState::kFull || report.stall_ms * kFasterDiskFactor <= wait_ms_;
  };
  // The shard does not serve until a majority of the voters has synced the new epoch.
  return is_faster(node) &&
         2 * std::ranges::count_if(topology.voters, is_faster) > std::ssize(topology.voters);
}

bool DiskReports::TakeHandOver(const Topology& topology) {
  if (own_.state == DiskState::kOk) [[likely]]
    return false;
  const bool is_hung = own_.state == DiskState::kHung;
  if (is_hung && InjectBug(Bug::kIgnoresHungDisk)) return false;
  const int64_t now_us = clock_.MonotonicUs();
  const TopologyShard* const shard = topology.ShardWith(self_);
  const auto is_fit = [&](const ShardReplica& replica) {
    return replica.in_sync && MayTakeOver(topology, replica.node);
  };
  if (now_us < next_attempt_us_ || shard == nullptr ||
      std::ranges::none_of(shard->replicas, is_fit))
    return false;
  DCHECK(!is_fit({.node = self_, .in_sync = true}) || InjectBug(Bug::kFlapsOnSlowDisks));
  next_attempt_us_ = now_us + (is_hung ? kHungRetryMs : kFullRetryMs) * 1000;
  return true;
}

}  // namespace cloakroom
