#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"

namespace cloakroom {

/// For how long nothing was heard of a node. No value: that is not known yet.
using SilenceOf = FunctionRef<std::optional<TimeMs>(NodeId node)>;

inline constexpr TimeMs kAliveMs = 3000;  // each node is heard about once a second
inline constexpr TimeMs kLostMs = 60'000;

/// Whether a node can be given a task.
[[nodiscard]] constexpr bool IsAlive(std::optional<TimeMs> silent_ms) {
  return silent_ms && *silent_ms < kAliveMs;
}
/// Whether a node should have been heard by now.
[[nodiscard]] constexpr bool IsSilent(std::optional<TimeMs> silent_ms) {
  return silent_ms && *silent_ms >= kAliveMs;
}
/// Whether other nodes take over the tasks of a node.
[[nodiscard]] constexpr bool IsLost(std::optional<TimeMs> silent_ms) {
  return silent_ms && *silent_ms >= kLostMs;
}

/// Judges the silence of nodes by when they and others have entered the topology.
class Attendance {
 public:
  /// Nodes that are started together join within that time. Each living node is heard within it.
  static constexpr TimeMs kJoinsMs = 2000;

  explicit Attendance(Clock& clock) : clock_(clock) {}

  /// Notes who has joined. Costs nothing if the version is the same as before.
  ///   returns  whether a node has joined
  bool Learn(const Topology& newest);
  /// Whether a node has joined within kJoinsMs, so that more may follow.
  [[nodiscard]] bool expects_more() const;
  /// Whether nodes are joining in quick succession, so that new shards should wait for the rest.
  /// The pause that ends this grows with the cluster, as the cost of a rebalancing does.
  [[nodiscard]] bool is_growing() const;

  /// The silence of a node, for SilenceOf. One that was never heard is silent since this process
  /// knows of it. One in whose place another has come is lost at once: that is a node with its
  /// address, or any node that has joined during its silence, kJoinsMs ago.
  ///   heard_ms  how long ago the node was heard. No value: never
  [[nodiscard]] std::optional<TimeMs> SilentMs(NodeId node, std::optional<TimeMs> heard_ms) const;
  /// Whether a node counts as alive, but may have died just before another one joined in its place.
  [[nodiscard]] bool IsInDoubt(NodeId node, std::optional<TimeMs> heard_ms) const;

 private:
  struct Entry {
    int64_t listed_us = 0;               // since when this process knows the node
    std::optional<int64_t> ousted_us{};  // when another node with its address has joined
  };
  Clock& clock_;
  std::optional<uint64_t> version_;
  std::map<NodeId, Entry> nodes_;
  std::optional<int64_t> joined_us_;   // when the newest node has joined
  std::optional<int64_t> settled_us_;  // an earlier join, of at least kJoinsMs ago
};

}  // namespace cloakroom
