#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "store/base/time.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"

namespace cloakroom {

/// The nodes of those `replicas` that are in sync.
[[nodiscard]] std::vector<NodeId> InStepOf(const std::vector<ShardReplica>& replicas);

/// The primary's knowledge of which replicas of its shard have every record that was promised to a
/// client. Any of these replicas may become the next primary. Exists while this process is the
/// primary of one epoch. PROTOCOL.md has the rules.
class ReplicasInStep {
 public:
  /// How late a replica may confirm a record before it is struck out.
  static constexpr TimeMs kLateMs = 1000;
  static constexpr TimeMs kLateWhileAwaitedMs = 200;  // while an answer waits for it

  /// `shard` names this node as its primary. `newest` is the newest record before the epoch.
  ReplicasInStep(Clock& clock, const TopologyShard& shard, uint64_t newest);

  /// Notes the newest topology, as far as it is about this shard.
  void OnTopologyChanged(uint64_t version, const TopologyShard& shard);

  /// Notes the newest record. Called at least every 50 ms.
  void Wrote(uint64_t newest);
  /// The primary could not send records until now, so no replica is late because of them.
  void ResetLagTimer() { lag_reset_us_ = clock_.BootUs(); }
  /// The primary's loop has stalled. That resets the lag of the records since the last call. The
  /// stall may have made a large record, so all replicas count as busy for `stall_us` while that is
  /// sent.
  void OnOwnStall(int64_t stall_us);
  /// Whether any replica has counted as busy within `span_ms`.
  [[nodiscard]] bool WasAnyBusy(TimeMs span_ms) const;
  /// A replica has sent a busy notice.
  void OnBusy(NodeId node);
  /// A replica has confirmed all records up to `sequence`, in its present `incarnation`. `sequence`
  /// is of this epoch's history.
  void Confirmed(NodeId node, uint64_t incarnation, uint64_t sequence);

  /// Up to which record every replica in step has confirmed everything. No value: there is no
  /// replica in step besides the primary, so nothing can be promised.
  [[nodiscard]] std::optional<uint64_t> CommitIndex();
  /// Whether a replica in step besides the primary has confirmed record `sequence`. `wanted`: only
  /// this replica counts; kNoNode: any.
  [[nodiscard]] bool Has(NodeId wanted, uint64_t sequence) const;
  /// Up to which record `node` has confirmed everything in this `incarnation`.
  [[nodiscard]] uint64_t ConfirmedBy(NodeId node, uint64_t incarnation) const;
  /// An answer waits until record `sequence` is promised.
  void SetAwaited(uint64_t sequence) { awaited_ = sequence; }

  /// Changes the replicas of `next`, the shard in the next topology, if a replica is late, has
  /// caught up, or is on one of the `leaving` nodes. Or repeats a change whose outcome is not
  /// known. Replicas on `delayed` nodes are never in step.
  ///   returns  whether anything is to change. Then the caller must propose `next` in `version`, or
  ///            the change is made by nobody
  [[nodiscard]] bool Change(uint64_t version, TopologyShard& next,
                            const std::vector<NodeId>& leaving,
                            const std::vector<NodeId>& delayed = {});
  /// Whether answers wait for a replica that Change can take in now.
  [[nodiscard]] bool IsJoinDue() const;

 private:
  struct Replica {
    uint64_t incarnation = 0;  // 0: it has not confirmed anything in this epoch
    uint64_t confirmed = 0;
    int64_t heard_us = 0;
    int64_t busy_us = 0;  // until when it counts as busy; 0: never
  };
  struct Sample {
    int64_t at_us;
    uint64_t newest;
  };
  [[nodiscard]] std::vector<NodeId> Awaited() const;
  [[nodiscard]] bool IsLate(const Replica& replica, bool is_last) const;
  [[nodiscard]] bool MayJoin(const Replica& replica);
  [[nodiscard]] bool HasCaughtUp(const Replica& replica) const;

  Clock& clock_;
  const NodeId self_;
  const uint64_t epoch_;
  const int64_t began_us_;
  uint64_t newest_;
  uint64_t promised_;  // the newest record that an answer may have promised
  uint64_t awaited_ = 0;
  int64_t lag_reset_us_ = 0;         // when ResetLagTimer was called last
  int64_t lag_reset_of_new_us_ = 0;  // when OnOwnStall was called last
  std::map<NodeId, Replica> replicas_;
  std::deque<Sample> samples_;   // when records were made; the oldest ones that matter first
  std::vector<NodeId> in_step_;  // of the newest topology, with the primary

  // A change that was proposed and whose outcome is not known. Meanwhile both lists count.
  struct Proposal {
    uint64_t version;
    std::vector<ShardReplica> replicas;
  };
  std::optional<Proposal> proposed_;
  /// The first replica is about to be in step, and must have everything up to `sequence` before.
  struct Joining {
    uint64_t sequence;
    int64_t since_us;
  };
  std::optional<Joining> joining_;
  uint64_t answered_alone_ = 0;  // the last record that was answered while no replica was in step
};

}  // namespace cloakroom
