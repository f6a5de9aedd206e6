#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/context.h"
#include "store/base/result.h"
#include "store/base/time.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// The cluster as one command tells of it: the topology, and what this node has heard of the
/// others.
class ClusterView {
 public:
  /// A node that has been silent for longer counts as lost. All nodes send something several times
  /// a second.
  static constexpr TimeMs kSilentMsMax = 2000;

  /// Precondition: the server is a node of a cluster, or may become one.
  explicit ClusterView(CommandContext& ctx);
  ClusterView(const ClusterView&) = delete;
  ClusterView& operator=(const ClusterView&) = delete;

  [[nodiscard]] const ClusterControl& control() const { return control_; }
  /// The newest topology. If this node belongs to no cluster yet, it is the only one in it.
  [[nodiscard]] const Topology& topology() const { return *topology_; }
  /// Who has which slots. Neighbouring ranges belong to different shards.
  [[nodiscard]] std::span<const SlotRange> slots() const { return slots_; }

  /// The port of a node for the command's client.
  [[nodiscard]] uint16_t ClientPortOf(const TopologyNode& node) const {
    return node.ClientPort(has_tls_);
  }
  /// How long a node has been silent. 0: it is this node. -1: it has said nothing since this
  /// process began.
  [[nodiscard]] TimeMs SilentMs(NodeId node) const;
  [[nodiscard]] bool IsOnline(NodeId node) const;
  /// The newest record that the node is known to have. 0: not known.
  [[nodiscard]] uint64_t NewestOf(NodeId node) const;

  /// The shard whose primary the node is, or otherwise the first of which it has a copy. nullptr:
  /// it has no copy.
  [[nodiscard]] const TopologyShard* ShardOf(NodeId node) const;
  /// Whether clients can use the shard now: it has a primary, which is there.
  [[nodiscard]] bool IsServed(const TopologyShard& shard) const;

  /// The node that a client has named by its id.
  ///   errors  kInvalid  there is no such node
  [[nodiscard]] Result<NodeId> Named(std::string_view id) const;

 private:
  const ClusterControl& control_;
  const bool has_tls_;
  const uint64_t newest_;  // the newest record here
  Topology alone_;         // in place of a topology that there is not yet
  const Topology* topology_;
  std::vector<SlotRange> slots_;
};

}  // namespace cloakroom
