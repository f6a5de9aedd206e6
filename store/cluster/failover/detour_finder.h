#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "store/base/time.h"
#include "store/cluster/failover/shard_message.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"

namespace cloakroom {

/// Detects that a primary is unreachable from here, but reachable through another node.
///
/// A primary is probed ten times a second while clients use it or a probe is unanswered. Otherwise
/// the shards take turns, so idle traffic does not grow with their number.
class DetourFinder {
 public:
  /// After this time without contact with the primary, the voters are asked whether they reach it.
  static constexpr TimeMs kUnreachableMs = 500;
  /// A node whose last contact with the primary is this recent still reaches it.
  static constexpr TimeMs kReachableMs = 250;

  using Send = std::function<void(NodeId to, const ShardMessage& message)>;
  /// `found` is called repeatedly while the primary is reachable through `via` but not directly.
  DetourFinder(Clock& clock, NodeId self, Send send, std::function<void(NodeId via)> found)
      : clock_(clock), self_(self), send_(std::move(send)), found_(std::move(found)) {}

  /// Sends the probes that are due. Called several times a second.
  ///   since_contact_ms  the time since the last contact with the primary of `shard`, if there was
  ///                     any
  void Step(const Topology& newest, const TopologyShard& shard,
            std::optional<TimeMs> since_contact_ms);
  /// Records that clients of this node have sent requests to the shard.
  void OnUsed();
  /// Records that `node` has just been in contact with the primary.
  void OnPrimaryReachedBy(NodeId node);

 private:
  [[nodiscard]] bool IsIdleProbeDue(const Topology& newest, ShardId shard, int64_t now_us) const;
  void Ask(NodeId node, const TopologyShard& shard);

  Clock& clock_;
  const NodeId self_;
  const Send send_;
  const std::function<void(NodeId via)> found_;
  NodeId primary_ = kNoNode;
  int64_t watched_us_ = 0;  // when the current monitoring of the primary began
  int64_t used_until_us_ = 0;
  bool watches_ = false;
  int64_t asked_us_ = 0;
  bool searches_ = false;
};

}  // namespace cloakroom
