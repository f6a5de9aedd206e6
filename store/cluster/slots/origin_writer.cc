#include "store/cluster/slots/origin_writer.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "store/base/check.h"
#include "store/cluster/topology/topology_document.h"

namespace cloakroom {
namespace {

/// Returns the parts of shard `self`'s logged topology that recovery uses.
auto OriginInfo(const Topology& origin, ShardId self) {
  SlotSet arrived;
  for (const TopologyShard& shard : origin.shards)
    if (shard.transfer.to != kNoShard) arrived |= SlotsOf(origin, shard.transfer);
  return std::tuple(origin.cluster, SlotsOwnedBy(origin, self), arrived, origin.settings);
}

/// Whether slot migrations have finished since the topology `written` was logged. Every shard logs
/// their completion, so that all nodes agree on which points in time can be recovered.
bool LacksEndedMoves(const Topology& written, const Topology& newest) {
  const auto is_idle = [](const TopologyShard& each) { return each.transfer.to == kNoShard; };
  return std::ranges::all_of(newest.shards, is_idle) &&
         (written.slots != newest.slots || written.friend_slots != newest.friend_slots);
}

}  // namespace

SlotSet SlotsInOrigin(const Shard& shard, ShardId self, ClusterId cluster) {
  const Result<TopologyDocumentPtr> written = DecodeTopology(std::string(shard.keys().origin()));
  const bool is_own = written && (*written)->topology.cluster == cluster;
  return is_own ? SlotsOwnedBy((*written)->topology, self) : SlotSet();
}

void WriteOrigin(Shard& shard, ShardId self, const Topology& newest,
                 FunctionRef<bool(ShardId from)> is_whole) {
  Topology origin = newest;
  for (TopologyShard& each : origin.shards)
    if (each.transfer.to != self || !is_whole(each.id)) each.transfer = {};
  const Result<TopologyDocumentPtr> written = DecodeTopology(std::string(shard.keys().origin()));
  if (written && OriginInfo((*written)->topology, self) == OriginInfo(origin, self) &&
      !LacksEndedMoves((*written)->topology, newest))
    return;
  const Result<TopologyDocumentPtr> document = EncodeTopology(std::move(origin));
  CHECK(document.has_value());  // Removing transfers from a valid topology keeps it valid.
  WriteBatch batch;
  batch.SetOrigin((*document)->bytes);
  shard.Commit(batch);
}

}  // namespace cloakroom
