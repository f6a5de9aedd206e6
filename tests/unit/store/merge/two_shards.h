#pragma once

#include <cstdint>
#include <utility>

#include "store/base/check.h"
#include "store/cluster/topology/topology_document.h"

namespace cloakroom {

/// A cluster in which shard 0 owns the slots below `border`, and shard 1 the others. Nodes 1 and 2
/// are their primaries. Node 3 has a copy of shard 1, and is not in step.
inline Topology TwoShards(uint64_t version, uint16_t border) {
  Topology topology{.cluster = 0xc1, .version = version, .author = 1, .list = 1};
  topology.voters = topology.voters_before = {1};
  for (const NodeId id : {1U, 2U, 3U})
    topology.nodes.push_back(
        {.id = id, .host = "node", .port = static_cast<uint16_t>(id), .link_port = 1});
  for (const ShardId id : {0U, 1U})
    topology.shards.push_back({.id = id,
                               .epoch = FirstEpochOf(id),
                               .primary = id + 1,
                               .run = 1,
                               .replicas = {{.node = id + 1, .in_sync = true}}});
  topology.shards[1].replicas.push_back({.node = 3});
  topology.slots = {{0, static_cast<uint16_t>(border - 1), 0}, {border, kSlotCount - 1, 1}};
  return topology;
}

/// `topology`, in which shard 0 hands over its slots from `first` on.
inline Topology Handing(Topology topology, uint16_t first) {
  topology.shards[0].transfer = {.to = 1, .number = 1, .slots = {{first, topology.slots[0].last}}};
  return topology;
}

inline TopologyDocumentPtr DocumentOf(Topology topology) {
  const Result<TopologyDocumentPtr> document = EncodeTopology(std::move(topology));
  CHECK(document.has_value());
  return *document;
}

}  // namespace cloakroom
