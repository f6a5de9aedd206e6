#include "store/cluster/node/shard_links.h"

#include <utility>

#include "store/cluster/topology/heartbeats.h"

namespace cloakroom {

void ShardLinks::Learn(const Topology& newest, NodeId self) {
  for (const TopologyShard& shard : newest.shards) shards_.try_emplace(shard.id);
  const bool is_full_mesh = IsFullMesh(newest);
  for (auto& [id, entry] : shards_) {
    const TopologyShard* const shard = newest.FindShard(id);
    const NodeId now = shard == nullptr ? kNoNode : shard->primary;
    const TopologyNode* const primary = now == self ? nullptr : newest.Find(now);
    if (entry.link == nullptr)
      entry.link = std::make_unique<PrimaryLink>(
          scheduler_, links_,
          PrimaryLink::Events{events_.up, [this, of = id] { events_.changed(of); }});
    if (primary == nullptr)
      entry.link->SetPrimary(kNoNode, {});
    else
      entry.link->SetPrimary(primary->id, primary->link_address());
    if (shard != nullptr) entry.link->SetEpoch(id, shard->epoch);
    if (is_full_mesh) entry.link->KeepConnected();
    if (std::exchange(entry.primary, now) != now) events_.changed(id);
  }
}

StreamPtr ShardLinks::Open(ShardId shard, std::string_view greeting) {
  const auto found = shards_.find(shard);
  return found == shards_.end() ? nullptr : found->second.link->Open(greeting);
}

}  // namespace cloakroom
