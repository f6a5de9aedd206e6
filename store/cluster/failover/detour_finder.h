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
  /// Another node has heard the primary just now.
  void OnPrimaryHeardBy(NodeId node);

 private:
  void Ask(NodeId node, const TopologyShard& shard);

  Clock& clock_;
  const NodeId self_;
  const Send send_;
  const std::function<void(NodeId via)> found_;
  NodeId primary_ = kNoNode;
  int64_t known_us_ = 0;  // since when it is the primary
  int64_t asked_us_ = 0;
  bool searches_ = false;
};

}  // namespace cloakroom
