#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"

namespace cloakroom {

/// Returns the time since the last contact with a node, or no value if that is not known yet.
using SinceContact = FunctionRef<std::optional<TimeMs>(NodeId node)>;

inline constexpr TimeMs kAliveMs = 3000;  // each node makes contact about once a second
inline constexpr TimeMs kLostMs = 60'000;

/// Whether a node has made contact recently enough to be given a replica or a vote.
[[nodiscard]] constexpr bool IsAlive(std::optional<TimeMs> since_contact_ms) {
  return since_contact_ms && *since_contact_ms < kAliveMs;
}
/// Whether a node is known to be unreachable.
[[nodiscard]] constexpr bool IsUnreachable(std::optional<TimeMs> since_contact_ms) {
  return since_contact_ms && *since_contact_ms >= kAliveMs;
}
/// Whether a node has been unreachable for so long that its replica and vote are reassigned.
[[nodiscard]] constexpr bool IsLost(std::optional<TimeMs> since_contact_ms) {
  return since_contact_ms && *since_contact_ms >= kLostMs;
}

/// Decides when an unreachable node counts as lost, taking into account when nodes have joined.
class Attendance {
 public:
  /// Nodes that are started together join within this time, and every live node makes contact.
  static constexpr TimeMs kJoinsMs = 2000;

  explicit Attendance(Clock& clock) : clock_(clock) {}

  /// Records joins, and returns whether there was one. Costs nothing if the version is unchanged.
  bool Learn(const Topology& newest);
  /// Whether a node has joined within kJoinsMs, so that more may follow.
  [[nodiscard]] bool expects_more() const;
  /// Whether nodes are joining in quick succession, so that new shards should wait for the rest.
  /// The pause that ends this grows with the cluster, as the cost of a rebalancing does.
  [[nodiscard]] bool is_growing() const;

  /// The value for SinceContact. A node that has never made contact counts from when this process
  /// first saw it listed. A replaced node is lost at once: another node has joined with its
  /// address, or any node has joined since its last contact and at least kJoinsMs ago.
  ///   last_contact_ms  the time since the last contact. No value: there was none
  [[nodiscard]] std::optional<TimeMs> SinceContactMs(NodeId node,
                                                     std::optional<TimeMs> last_contact_ms) const;
  /// Whether a node counts as alive, but may have died just before another one joined in its place.
  [[nodiscard]] bool IsInDoubt(NodeId node, std::optional<TimeMs> last_contact_ms) const;

 private:
  struct Entry {
    int64_t listed_us = 0;               // when this process first saw the node listed
    std::optional<int64_t> ousted_us{};  // when another node joined with its address
  };
  Clock& clock_;
  std::optional<uint64_t> version_;
  std::map<NodeId, Entry> nodes_;
  std::optional<int64_t> joined_us_;   // when the newest node joined
  std::optional<int64_t> settled_us_;  // an earlier join, at least kJoinsMs ago
};

}  // namespace cloakroom
