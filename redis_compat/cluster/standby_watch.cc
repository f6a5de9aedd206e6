#include "redis_compat/cluster/standby_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "store/base/inject_bug.h"
#include "store/base/number.h"
#include "store/cluster/topology/recovery_settings.h"

namespace cloakroom {
namespace {

constexpr int64_t kLagSampleUs = 50'000;
constexpr size_t kLagSamplesMax = 2000;
constexpr TimeMs kLagRecordedMs = 4000;  // a longer lag is recorded in the topology
constexpr TimeMs kLagClearedMs = 1000;
constexpr TimeMs kRecordOutdatedMs = 30'000;

std::string CompleteSetting(ShardId shard) {
  return fmt::format("{}{}", kStandbyCompleteSetting, shard);
}

std::optional<TimeMs> RecordedCompleteMs(const Topology& topology, ShardId shard) {
  const auto found = topology.settings.find(CompleteSetting(shard));
  TimeMs time = 0;
  const bool is_there = found != topology.settings.end() && ParseInteger(found->second, time);
  return is_there ? std::optional(time) : std::nullopt;
}

/// The lag that a new primary takes over: as recorded, or since the standby fell silent.
TimeMs InheritedLagMs(const ClusterMember& member, const Topology& topology,
                      const TopologyShard& own, TimeMs now) {
  if (InjectBug(Bug::kRestartsStandbyLag)) return 0;
  TimeMs lag_ms = now - std::min(now, RecordedCompleteMs(topology, own.id).value_or(now));
  for (const ShardReplica& replica : own.replicas)
    if (IsStandby(topology, replica.node))
      lag_ms = std::max(lag_ms, member.SinceContactMs(replica.node).value_or(0));
  return lag_ms;
}

}  // namespace

void StandbyWatch::OnTopologyChanged(const Topology& newest, ReplicationStreams& streams) {
  std::vector<NodeId> standbys;
  for (const TopologyNode& node : newest.nodes)
    if (node.standby) standbys.push_back(node.id);
  streams.SetStandbys(std::move(standbys));
}

void StandbyWatch::Step(const ClusterMember& member, const Shard& shard, const ClusterReplica& copy,
                        const ReplicationStreams& streams, int64_t now_us) {
  if (now_us - now_us_ < kLagSampleUs) return;
  now_us_ = now_us;
  const Topology* const known = member.newest_received();
  const TopologyShard* const own = known == nullptr ? nullptr : known->ShardWith(member.node());
  const bool leads = own != nullptr && member.leads() && !own->leaves && HasStandbys(*known);
  const uint64_t last_epoch = std::exchange(epoch_, leads ? member.led_epoch() : 0);
  if (leads && epoch_ != last_epoch) {
    samples_.clear();
    complete_us_ = now_us_ - InheritedLagMs(member, *known, *own, shard.now()) * 1000;
  }
  if (leads) {
    if (samples_.size() == kLagSamplesMax) samples_.pop_back();
    // Without the lease, another primary may have newer records.
    if (member.MayAnswer()) samples_.push_back({now_us_, shard.newest().sequence});
    Confirm(*known, streams);
  } else if (own != nullptr && member.is_standby()) {
    const std::optional<TimeMs> complete_ms = copy.CompleteAtMs();
    if (complete_ms && ShardOfEpoch(copy.newest().epoch) == own->id)
      complete_us_ = now_us_ - std::max<TimeMs>(shard.now() - *complete_ms, 0) * 1000;
  } else {
    complete_us_ = now_us_;
    samples_.clear();
    return lag_ms_.reset();
  }
  lag_ms_ = (now_us_ - complete_us_) / 1000;
}

bool StandbyWatch::Change(Topology& next, const ClusterMember& member, const Shard& shard) const {
  if (!member.leads() || (epoch_ == 0 && HasStandbys(next))) return false;
  const std::string name = CompleteSetting(member.shard());
  if (lag_ms_.value_or(0) < kLagClearedMs) return next.settings.erase(name) > 0;
  const TimeMs complete_ms = shard.now() - *lag_ms_;
  const std::optional<TimeMs> recorded_ms = RecordedCompleteMs(next, member.shard());
  if (*lag_ms_ < kLagRecordedMs || (recorded_ms && complete_ms < *recorded_ms + kRecordOutdatedMs))
    return false;
  next.settings[name] = std::to_string(complete_ms);
  return true;
}

/// Advances to the newest sample that a standby has acknowledged.
void StandbyWatch::Confirm(const Topology& topology, const ReplicationStreams& streams) {
  streams.ForEach([&](const ReplicationStreams::Replica& replica) {
    if (!replica.present || !IsStandby(topology, replica.member)) return;
    for (; !samples_.empty() && samples_.front().newest <= replica.ack.applied;
         samples_.pop_front())
      complete_us_ = samples_.front().at_us;
  });
}

void StandbyWatch::Warn(const Topology& topology, NodeId self,
                        std::vector<ServerWarning>& warnings) const {
  const bool may_be_promoted = option_ && PromotedFrom(topology) != kNoCluster;
  const TopologyNode* const node = topology.Find(self);
  if (node != nullptr && node->standby != option_ && !may_be_promoted)
    warnings.push_back(
        {"cluster_replica",
         option_ ? "The node has cluster-standby yes, but is an ordinary member"
                 : "The node is a standby, but lacks cluster-standby yes",
         "Correct the option, which decides the role when a node joins with an empty directory"});
  const TopologyShard* const own = topology.ShardWith(self);
  if (own == nullptr || lag_ms_.value_or(0) <= kLagMaxMs) return;
  if (std::ranges::none_of(own->replicas, [&topology](const ShardReplica& replica) {
        return IsStandby(topology, replica.node);
      }))
    return warnings.push_back({"cluster_standby",
                               fmt::format("Shard {} has no standby, so the other standbys cannot "
                                           "be promoted",
                                           own->id),
                               "Add a node with cluster-standby yes"});
  warnings.push_back(
      {"cluster_standby",
       fmt::format("The standby of shard {} is more than {} s behind", own->id, kLagMaxMs / 1000),
       "Check its process, its disk, and the network between the regions"});
}

}  // namespace cloakroom
