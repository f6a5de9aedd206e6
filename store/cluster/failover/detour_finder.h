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

/// Notices that only the way between this node and the primary is cut. Then another node still
/// hears the primary, and can hand on what clients of this one want from it.
///
/// A primary is probed ten times a second while clients use it or a probe is unanswered. Otherwise
/// the shards take turns, so idle traffic does not grow with their number.
class DetourFinder {
 public:
  /// After this time without a word of the primary, others are asked.
  static constexpr TimeMs kSilentMs = 500;
  /// A node that has heard the primary so recently still reaches it.
  static constexpr TimeMs kHeardMs = 250;

  using Send = std::function<void(NodeId to, const ShardMessage& message)>;
  /// `found` is called again and again while a way through `via` is there and the direct one is
  /// not.
  DetourFinder(Clock& clock, NodeId self, Send send, std::function<void(NodeId via)> found)
      : clock_(clock), self_(self), send_(std::move(send)), found_(std::move(found)) {}

  /// Does what is due. Called several times a second.
  ///   silent_ms  for how long nothing was heard of the primary of `shard`; nullopt: never heard
  void Step(const Topology& newest, const TopologyShard& shard, std::optional<TimeMs> silent_ms);
  /// Clients of this node have sent requests to the shard.
  void OnUsed();
  /// Another node has heard the primary just now.
  void OnPrimaryHeardBy(NodeId node);

 private:
  [[nodiscard]] bool HasIdleTurn(const Topology& newest, ShardId shard, int64_t now_us) const;
  void Ask(NodeId node, const TopologyShard& shard);

  Clock& clock_;
  const NodeId self_;
  const Send send_;
  const std::function<void(NodeId via)> found_;
  NodeId primary_ = kNoNode;
  int64_t watched_us_ = 0;  // silence before this time does not count
  int64_t used_until_us_ = 0;
  bool watches_ = false;
  int64_t asked_us_ = 0;
  bool searches_ = false;
};

}  // namespace cloakroom
