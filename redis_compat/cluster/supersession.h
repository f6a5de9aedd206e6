#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "store/base/result.h"
#include "store/cluster/failover/cluster_member.h"
#include "store/cluster/topology/node_message.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/persistence/state_file.h"

namespace cloakroom {

/// Finds out whether this node's cluster was superseded, which means that its standbys have been
/// promoted. It also answers that question for a promoted node. See PROTOCOL.md.
class Supersession {
 public:
  using Send = std::function<void(const PeerAddress& to, std::string message)>;

  Supersession(Clock& clock, Disk& disk, const std::string& directory, const ClusterMember& member,
               Send send);

  /// Reads what an earlier process has learned. Blocks.
  [[nodiscard]] Result<void> Load();
  /// Asks all standbys at first and after a long stall, and otherwise those that are silent. Called
  /// in each iteration.
  ///   has_serving_primary  whether this node follows a primary that serves clients
  void Step(bool has_serving_primary);
  /// Handles a kSupersession from any cluster, and ignores other kinds.
  void OnMessage(const PeerAddress& from, const NodeMessage& message);
  /// Passes this node's knowledge on to the others: see ClusterMember::Events::change.
  [[nodiscard]] bool Change(Topology& next) const;

  /// The cluster that has superseded this one, or kNoCluster.
  [[nodiscard]] ClusterId successor() const;
  /// Tells clients and operators that the cluster is superseded. Empty if it is not.
  [[nodiscard]] std::string Notice() const;
  /// A warning about the sender of a message from another cluster.
  [[nodiscard]] std::string DescribeStranger(const PeerAddress& from,
                                             const NodeMessage& message) const;
  /// Whether this process must not serve yet, because a standby may still answer.
  [[nodiscard]] bool is_asking() const { return is_asking_; }

 private:
  /// A listed standby's answer that it belongs to a cluster that supersedes `own`.
  struct Proof {
    ClusterId own = kNoCluster;
    ClusterId successor = kNoCluster;
    NodeId standby = kNoNode;
    uint64_t address = 0;  // a hash of where it has answered
  };

  [[nodiscard]] bool HoldsIn(const Topology& topology) const;
  [[nodiscard]] uint64_t ChallengeFor(const TopologyNode& standby) const;
  [[nodiscard]] bool IsUnreachable(const TopologyNode& node) const;
  [[nodiscard]] bool OwesAnswer(const TopologyNode& node) const;
  void Post(const Topology& known, NodeId to, const PeerAddress& address, uint8_t step,
            uint64_t challenge) const;
  void Keep(const Proof& proof);

  Clock& clock_;
  Disk& disk_;
  const StateFile file_;  // the members of Proof, as u64 each
  const ClusterMember& member_;
  const Send send_;
  Proof proof_;
  uint64_t outages_ = 0;              // the count of Liveness when all standbys were last asked
  std::set<NodeId> answered_;         // the standbys that have answered since
  std::optional<int64_t> quorum_us_;  // when this process first knew a chosen topology since
  int64_t ask_us_ = 0;                // when to ask again
  bool is_asking_ = true;
};

}  // namespace cloakroom
