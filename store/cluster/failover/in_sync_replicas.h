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

[[nodiscard]] std::vector<NodeId> InSyncOf(const std::vector<ShardReplica>& replicas);

/// The primary's view, for one epoch, of the in-sync set: the replicas that have every
/// acknowledged synchronous write, and so may be promoted. PROTOCOL.md has the rules.
class InSyncReplicas {
 public:
  /// How late a replica may confirm a record before it is removed from the in-sync set.
  static constexpr TimeMs kLateMs = 1000;
  // The limit while a reply waits for the record.
  static constexpr TimeMs kLateWhileAwaitedMs = 200;

  /// `shard` names this node as its primary. `newest` is the newest record before the epoch.
  InSyncReplicas(Clock& clock, const TopologyShard& shard, uint64_t newest);

  /// Takes the in-sync set from `shard`, as chosen in topology `version`.
  void OnTopologyChanged(uint64_t version, const TopologyShard& shard);

  /// Samples the sequence number of the newest record. Called at least every 50 ms.
  void Wrote(uint64_t newest);
  /// Restarts the lag of all replicas, because the primary could not send records until now.
  void ResetLagTimer() { lag_reset_us_ = clock_.BootUs(); }
  /// Restarts the lag of the records written since the primary's previous stall. This stall may
  /// have produced a large record, so all replicas count as busy for `stall_us` while it is sent.
  void OnOwnStall(int64_t stall_us);
  /// Whether any replica has counted as busy within `span_ms`.
  [[nodiscard]] bool WasAnyBusy(TimeMs span_ms) const;
  void OnBusy(NodeId node);
  /// Records that `node`, in `incarnation`, has confirmed this epoch's history up to `sequence`.
  void Confirmed(NodeId node, uint64_t incarnation, uint64_t sequence);

  /// The last record confirmed by all in-sync replicas. No value: only the primary is in sync.
  [[nodiscard]] std::optional<uint64_t> CommitIndex();
  /// Whether the in-sync replica `wanted` (kNoNode: any but the primary) has confirmed `sequence`.
  [[nodiscard]] bool Has(NodeId wanted, uint64_t sequence) const;
  /// The last record that `node` has confirmed in `incarnation`, or 0.
  [[nodiscard]] uint64_t ConfirmedBy(NodeId node, uint64_t incarnation) const;
  /// Records that a reply is waiting for CommitIndex to reach `sequence`.
  void SetAwaited(uint64_t sequence) { awaited_ = sequence; }

  /// Updates the replicas of `next`, this shard in the next topology, if one is late, has caught
  /// up, or is on a node in `outgoing`. While the outcome of an earlier change is unknown, repeats
  /// that change instead. Replicas on `delayed` nodes are never in sync.
  ///   returns  whether `next` has changed. The caller must then propose it as `version`
  [[nodiscard]] bool Change(uint64_t version, TopologyShard& next,
                            const std::vector<NodeId>& outgoing,
                            const std::vector<NodeId>& delayed = {});
  /// Whether replies are waiting for a replica that Change can add to the in-sync set now.
  [[nodiscard]] bool IsJoinDue() const;

 private:
  struct Replica {
    uint64_t incarnation = 0;  // 0 until the replica confirms a record in this epoch
    uint64_t confirmed = 0;
    int64_t last_contact_us = 0;
    int64_t busy_us = 0;  // the replica counts as busy until this time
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
  uint64_t promised_;  // the newest record that may have been acknowledged as replicated
  uint64_t awaited_ = 0;
  int64_t lag_reset_us_ = 0;         // when ResetLagTimer was called last
  int64_t lag_reset_of_new_us_ = 0;  // when OnOwnStall was called last
  std::map<NodeId, Replica> replicas_;
  std::deque<Sample> samples_;   // when records were written, oldest first
  std::vector<NodeId> in_sync_;  // the newest topology's in-sync set, including the primary

  // A proposed change whose outcome is unknown. Meanwhile the old and the new set must confirm.
  struct Proposal {
    uint64_t version;
    std::vector<ShardReplica> replicas;
  };
  std::optional<Proposal> proposed_;
  /// The first replica to join the in-sync set must first confirm all records up to `sequence`.
  struct Joining {
    uint64_t sequence;
    int64_t since_us;
  };
  std::optional<Joining> joining_;
  uint64_t answered_alone_ = 0;  // the last record acknowledged by the primary alone
};

}  // namespace cloakroom
