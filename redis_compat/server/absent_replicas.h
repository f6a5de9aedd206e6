#pragma once

#include <cstddef>
#include <cstdint>

#include "redis_compat/command/cluster/cluster_control.h"
#include "store/env/clock.h"
#include "store/replication/replication.h"

namespace cloakroom {

/// Notices when a peer is away, so that the log is kept for its partial resync. Peers are the other
/// nodes of the shard, or a standalone server's replicas and primary. Replicas keep their log too,
/// because one of them may be the primary by the time the peer returns.
class AbsentReplicas {
 public:
  /// How long a peer is expected back.
  static constexpr int64_t kExpectedBackUs = 3'600'000'000;

  /// `cluster` is nullptr on a standalone server.
  AbsentReplicas(Clock& clock, const Replication& replication, const ClusterControl* cluster)
      : clock_(clock), replication_(replication), cluster_(cluster) {}

  /// Counts the peers. Call about ten times a second.
  void Update();
  /// Whether a peer is away, or has not yet caught up to record `sequence`.
  [[nodiscard]] bool MayLack(uint64_t sequence);

 private:
  [[nodiscard]] const TopologyShard* OwnShard() const;
  [[nodiscard]] size_t CountPeersAt(uint64_t sequence) const;

  Clock& clock_;
  const Replication& replication_;
  const ClusterControl* const cluster_;
  uint64_t resyncs_ = 0;  // served until the last Update
  size_t present_ = 0;
  size_t expected_ = 0;
  int64_t changed_us_ = clock_.MonotonicUs();  // when a peer last came or went
};

}  // namespace cloakroom
