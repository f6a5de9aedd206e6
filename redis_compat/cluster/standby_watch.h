#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "redis_compat/command/server_control.h"
#include "store/base/time.h"
#include "store/cluster/failover/cluster_member.h"
#include "store/env/clock.h"
#include "store/replication/cluster_replica.h"
#include "store/replication/replication_streams.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Measures how far the standby of this node's shard is behind. The primary and the standby both
/// do, so that each region's monitoring notices when the other is cut off.
class StandbyWatch {
 public:
  static constexpr TimeMs kLagMaxMs = 10'000;  // a longer lag is a warning

  explicit StandbyWatch(Clock& clock) : complete_us_(clock.MonotonicUs()) {}

  /// Sets the value of cluster-standby.
  void set_option(bool standby) { option_ = standby; }
  /// Tells `streams` which replicas are standbys.
  static void OnTopologyChanged(const Topology& newest, ReplicationStreams& streams);
  /// Called in each iteration, once the data is loaded.
  void Step(const ClusterMember& member, const Shard& shard, const ClusterReplica& copy,
            const ReplicationStreams& streams, int64_t now_us);

  /// Records a long lag in the topology, from which the shard's next primary goes on counting.
  [[nodiscard]] bool Change(Topology& next, const ClusterMember& member, const Shard& shard) const;

  /// The time since the standby last had all records. If there is none, or it has no data, the
  /// time since this node began to watch. No value: this node is neither that standby nor the
  /// primary, or the cluster has no standbys.
  [[nodiscard]] std::optional<TimeMs> lag_ms() const { return lag_ms_; }
  void Warn(const Topology& topology, NodeId self, std::vector<ServerWarning>& warnings) const;

 private:
  /// The primary's newest record at one time.
  struct Sample {
    int64_t at_us;
    uint64_t newest;
  };

  void Confirm(const Topology& topology, const ReplicationStreams& streams);

  bool option_ = false;
  int64_t now_us_ = 0;          // when Step last measured
  int64_t complete_us_;         // when the standby last had all records
  std::deque<Sample> samples_;  // those that it has not confirmed, oldest first
  std::optional<TimeMs> lag_ms_;
  uint64_t epoch_ = 0;  // in which this node measures as the primary, or 0
};

}  // namespace cloakroom
