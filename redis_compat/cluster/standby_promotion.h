#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "redis_compat/cluster/cluster_jobs.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "store/base/result.h"
#include "store/base/time.h"
#include "store/cluster/failover/cluster_member.h"
#include "store/env/clock.h"
#include "store/replication/cluster_replica.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Turns the standbys into a new cluster. The one that gets the operator's request coordinates, and
/// all of them answer it. PROTOCOL.md describes the steps.
class StandbyPromotion {
 public:
  StandbyPromotion(Clock& clock, ClusterMember& member);
  void Loaded(const Shard& shard, ClusterReplica& copy) {
    shard_ = &shard;
    copy_ = &copy;
  }

  /// A job that promotes the standbys, or checks that it could. Its result is
  /// PromotionPlan::losses.
  ///   errors  kUnavailable  this node is no standby, or coordinates a promotion already
  ///           kLoading      it has not loaded its data
  [[nodiscard]] Result<ClusterJobs::Job> MakeJob(PromotionMode mode, int64_t id_margin);
  /// Handles a kPromotion. A malformed one is ignored.
  void OnMessage(NodeId from, std::string_view payload);

 private:
  struct Run;
  /// How long the old region has seemed unable to serve, and the node that last suggested
  /// otherwise.
  struct Absence {
    TimeMs span_ms = 0;
    NodeId node = kNoNode;  // kNoNode: `span_ms` is the age of this process
  };

  [[nodiscard]] std::optional<Result<void>> Step(Run& run);
  [[nodiscard]] Result<void> Plan(Run& run);
  void SendRequests(Run& run);
  void TakeReport(NodeId from, uint64_t round, std::string_view payload);

  [[nodiscard]] Absence MeasureAbsence() const;
  void SendReport(NodeId to, uint64_t round);
  void Send(NodeId to, const PeerAddress& address, std::string_view payload);
  [[nodiscard]] TimeMs NowMs() const { return clock_.MonotonicUs() / 1000; }

  Clock& clock_;
  ClusterMember& member_;
  const TimeMs started_ms_;
  const Shard* shard_ = nullptr;  // nullptr: the shard is loading
  ClusterReplica* copy_ = nullptr;
  std::weak_ptr<Run> run_;  // owned by its job
  uint64_t rounds_ = 0;
};

}  // namespace cloakroom
