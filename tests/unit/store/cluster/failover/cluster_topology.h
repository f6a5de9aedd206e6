#pragma once

#include <cstdint>
#include <vector>

#include "store/base/hash.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// A topology of the nodes 1 to `nodes`. The first three of them vote and have replicas in step,
/// and node 1 is the primary with run 101.
inline Topology ClusterTopology(NodeId nodes = 3) {
  Topology topology;
  topology.cluster = 1;
  topology.version = topology.list = 1;
  for (NodeId id = 1; id <= nodes; ++id)
    topology.nodes.push_back({.id = id, .host = "n", .port = 6379, .link_port = 7000});
  topology.voters = topology.voters_before = {1, 2, 3};
  topology.shards = {{.id = 0,
                      .epoch = 5,
                      .primary = 1,
                      .run = 101,
                      .replicas = {{.node = 1, .incarnation = 11, .in_sync = true},
                                   {.node = 2, .incarnation = 12, .in_sync = true},
                                   {.node = 3, .incarnation = 13, .in_sync = true}}}};
  topology.slots = {{.first = 0, .last = kSlotCount - 1, .shard = 0}};
  return topology;
}

}  // namespace cloakroom
