#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "redis_compat/command/cluster/cluster_health.h"
#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/cluster/failover/attendance.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"

namespace cloakroom {

/// Decides whether a member of a cluster is ready: its clients get answers, and a rollout may stop
/// the next node. It remembers what it has seen, so that a failover makes no node unready.
class HealthWatch {
 public:
  static constexpr TimeMs kLookMs = 250;  // how often Look is to be called at least
  /// A node that is silent for longer is not there.
  static constexpr TimeMs kSilentMs = 2000;
  /// For so long clients may wait for a primary, and the node stays ready.
  static constexpr TimeMs kFailoverMs = 1500;
  /// A node without a copy is a spare if it gets none within this time.
  static constexpr TimeMs kPlacedMs = 3000;
  /// Within this time a new node has taken over from a dead one, if it ever does.
  static constexpr TimeMs kReplacedMs = 90'000;

  /// What the node knows at one moment.
  struct Facts {
    const Topology& topology;
    bool is_chosen;  // otherwise no other node has confirmed the topology since the start
    NodeId self;
    bool is_new;           // this process has joined with an empty directory
    bool serves;           // it is a primary with a lease
    uint64_t incarnation;  // of its copy
    bool has_fresh_copy;   // the copy was level with a primary a moment ago
    SilenceOf silent_ms;
    FunctionRef<DiskState(NodeId node)> disk_state;
    FunctionRef<bool(ShardId shard)> has_link;  // for forwarding clients to the primary
  };

  explicit HealthWatch(Clock& clock) : clock_(clock) {}

  /// Another node hears the primary of `shard`, and this one does not.
  void NoteDetour(ShardId shard) { detours_us_[shard] = clock_.MonotonicUs(); }
  [[nodiscard]] ClusterHealth Look(const Facts& facts);

 private:
  [[nodiscard]] bool IsWithin(std::optional<int64_t> since_us, TimeMs span_ms) const;
  [[nodiscard]] bool Reaches(const Facts& facts, const TopologyShard& shard) const;
  [[nodiscard]] std::string WhyNoAnswers(const Facts& facts, const ClusterHealth& health);
  [[nodiscard]] std::string WhyNotInPlace(const Facts& facts, const ClusterHealth& health,
                                          const TopologyNode& self);

  Clock& clock_;
  std::map<ShardId, int64_t> detours_us_;  // when NoteDetour was called last
  std::optional<int64_t> answered_us_;     // when clients last got answers
  std::optional<int64_t> member_us_;       // when this node was first seen in the topology
  std::optional<int64_t> unplaced_us_;     // since when nothing says that it is to get a copy
  bool was_in_place_ = false;
};

}  // namespace cloakroom
