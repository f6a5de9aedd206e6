#pragma once

#include <cstddef>
#include <cstdint>

#include "store/cluster/failover/attendance.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// Where a node runs. Nodes with the same number may fail together.
struct Place {
  uint64_t zone = 0;
  uint64_t machine = 0;
  friend bool operator==(const Place&, const Place&) = default;
};
/// A machine is an address at which other nodes connect, within a zone. The name for clients may be
/// that of a load balancer, or differ between the nodes of a machine. A machine in no zone is a
/// zone of its own.
[[nodiscard]] Place PlaceOf(const TopologyNode& node);

/// Whether the node can have a replica that counts.
[[nodiscard]] inline bool Serves(const TopologyNode& node) {
  return !node.witness && !node.leaves && !node.delayed;
}

/// As TopologyNode::shard: the node is to give up its replica, and becomes a spare.
inline constexpr ShardId kSpare = kNoShard - 1;

struct PlacementOptions {
  /// A shard that is about to be made. The nodes that are meant for it have no replica of it yet.
  ShardId coming = kNoShard;
  /// Whether shards take more nodes than they need. If a new shard is to be expected, these would
  /// be filled in vain.
  bool further_replicas = true;
  /// Only nodes without any shard are placed. For a node that does not decide for all.
  bool only_free = false;
};

enum class Placing : uint8_t {
  kRests,  // nothing is to be gained
  kWaits,  // the next step needs an earlier one to end
  kMoved,
};

/// Takes one step towards the best arrangement of nodes in shards: it sets TopologyNode::shard. The
/// primaries then add and release replicas: see membership.h. PLACEMENT.md has the cost that each
/// step lowers.
///   turn  kept between calls. In a large cluster, a call looks at shards that lack nodes, and at a
///         few others in turn
///   cost  about linear in the number of nodes
[[nodiscard]] Placing PlaceNodes(Topology& next, SilenceOf silent_ms,
                                 const PlacementOptions& options, size_t& turn);

}  // namespace cloakroom
