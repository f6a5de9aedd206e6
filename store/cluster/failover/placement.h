#pragma once

#include <cstddef>
#include <cstdint>

#include "store/cluster/failover/attendance.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// Hashes of a node's zone and machine. Nodes that share one may fail together.
struct Place {
  uint64_t zone = 0;
  uint64_t machine = 0;
  friend bool operator==(const Place&, const Place&) = default;
};
/// A machine is identified by its zone and its address for other nodes, since the address for
/// clients may be a load balancer's or vary by node. A machine without a zone is its own zone.
[[nodiscard]] Place PlaceOf(const TopologyNode& node);

/// Whether a replica on `node` counts towards the replication factor.
[[nodiscard]] inline bool Serves(const TopologyNode& node) {
  return !node.witness && !node.leaves && !node.delayed;
}

/// A value of TopologyNode::shard: the node must give up its replica and become a spare.
inline constexpr ShardId kSpare = kNoShard - 1;

struct PlacementOptions {
  /// A shard that is about to be created. The nodes assigned to it have no replica of it yet.
  ShardId coming = kNoShard;
  /// Whether shards take extra replicas. False while a new shard is expected to need those nodes.
  bool further_replicas = true;
};

enum class Placing : uint8_t {
  kRests,  // no step lowers the cost
  kWaits,  // the next step must wait for an earlier one
  kMoved,
};

/// Takes one step towards the best assignment of nodes to shards (see PROTOCOL.md), by setting
/// TopologyNode::shard. The primaries then add and release replicas: see membership.h.
///   rotation  a cursor, kept between calls. In a large cluster, a call examines only the shards
///             that lack nodes and a few others, round robin
///   cost      about linear in the number of nodes
[[nodiscard]] Placing PlaceNodes(Topology& next, SinceContact since_contact_ms,
                                 const PlacementOptions& options, size_t& rotation);

}  // namespace cloakroom
