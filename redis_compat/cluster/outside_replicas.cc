#include "redis_compat/cluster/outside_replicas.h"

#include <fmt/format.h>

#include <string_view>
#include <utility>

#include "redis_compat/command/cluster/outside_replica_setting.h"
#include "store/base/text/utf8.h"

namespace cloakroom {
namespace {

constexpr size_t kOutsideReplicasMax = 16;  // for each primary
// A server that stays away from a live primary for this long counts as retired.
constexpr int64_t kOutsideRetiredUs = 60'000'000;
// A server that is turned away asks again each second.
constexpr int64_t kOutsideRefusedUs = 5'000'000;

}  // namespace

void OutsideReplicas::OnRequest(bool leads) {
  if (!leads) refused_us_ = clock_.MonotonicUs();
}

bool OutsideReplicas::Change(Topology& next, uint64_t led_epoch,
                             const ReplicationStreams& streams) {
  const TopologyShard* const shard = next.FindShard(ShardOfEpoch(led_epoch));
  if (shard == nullptr || shard->epoch != led_epoch) {
    connected_us_.clear();
    return false;
  }
  bool changes = false;
  const int64_t now_us = clock_.MonotonicUs();
  streams.ForEach([&](const ReplicationStreams::Replica& replica) {
    if (replica.member != 0 || !replica.present) return;
    const std::string name =
        NamespaceSetting(kOutsideSetting, fmt::format("{}:{}", replica.host, replica.port));
    if (!connected_us_.contains(name) && connected_us_.size() == kOutsideReplicasMax) return;
    connected_us_[name] = now_us;
    const std::string epoch = std::to_string(led_epoch);
    if (std::exchange(next.settings[name], epoch) != epoch) changes = true;
  });
  std::erase_if(connected_us_, [&](const auto& each) {
    if (now_us - each.second < kOutsideRetiredUs) return false;
    const auto found = next.settings.find(each.first);
    if (found == next.settings.end() || found->second != std::to_string(led_epoch)) return true;
    next.settings.erase(found);
    changes = true;
    return false;
  });
  return changes;
}

void OutsideReplicas::Warn(const Topology& topology, bool leads,
                           std::vector<ServerWarning>& warnings) const {
  constexpr std::string_view kRemedy =
      "Point its replicaof at the primary, or replace it by a node with cluster-standby yes";
  std::string lost;
  for (const auto& [name, epoch] : topology.settings) {
    if (!IsLostReplica(topology, name, epoch)) continue;
    if (!lost.empty()) lost += ", ";
    AppendPrintable(lost, name.substr(kOutsideSetting.size()));
  }
  if (!lost.empty())
    warnings.push_back(
        {"cluster_replica",
         fmt::format("A replica outside the cluster, {}, has lost its primary and misses logouts",
                     lost),
         fmt::format("{}. If it is retired, run `cluster forget` with its address", kRemedy)});
  else if (!leads && refused_us_ && clock_.MonotonicUs() - *refused_us_ < kOutsideRefusedUs)
    warnings.push_back({"cluster_replica",
                        "A replica outside the cluster misses logouts, because it follows a node "
                        "that is no primary",
                        std::string(kRemedy)});
}

}  // namespace cloakroom
