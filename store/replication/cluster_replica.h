#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>

#include "store/cluster/failover/cluster_member.h"
#include "store/cluster/failover/shard_host.h"
#include "store/env/disk.h"
#include "store/env/network.h"
#include "store/replication/replication.h"
#include "store/replication/role_director.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// This node's replica of a cluster shard, which may be the primary. Takes the role that a
/// ClusterMember assigns, and reports the other replicas' acknowledgements to that member.
class ClusterReplica final : public ShardHost, private RoleDirector {
 public:
  struct Events {
    std::function<void()> wake;     // requests an event-loop iteration
    std::function<bool()> is_busy;  // see ShardHost::IsBusy
    /// This node was elected primary, and is about to block until the new epoch is on disk.
    std::function<void()> appointed = [] {};
    /// A rollback discarded the state and could not reload it. The process must stop.
    std::function<void(const Error& error)> failed = [](const Error& /*error*/) {};
  };
  ClusterReplica(Disk& disk, Shard& shard, Replication& replication, Events events)
      : disk_(disk), shard_(shard), replication_(replication), events_(std::move(events)) {}

  /// Starts without a role, once the state is loaded. `member` directs this object and must outlive
  /// it. Fails on disk errors.
  [[nodiscard]] Result<void> Begin(ClusterMember& member);

  /// Call when Persistence has reloaded the state after Rewind. The replica has no role yet. Fails
  /// on disk errors.
  [[nodiscard]] Result<void> Reloaded();

  /// Sets whether the primary may create records and answer clients. Its first record starts its
  /// epoch.
  void SetServing(bool serves);
  /// Passes the replicas' acknowledgements to the member, and the commit index to the shard. Call
  /// every iteration.
  void PropagateAcks();
  /// The newest record that `node` has acknowledged to this node.
  [[nodiscard]] uint64_t ConfirmedBy(NodeId node) const;
  /// Whether the state was recently up to date with the primary, apart from any configured delay.
  /// False while reads would wait for a hung disk. Call every iteration.
  [[nodiscard]] bool IsFresh(int64_t now_us);
  /// Whether the state provably has every write that is older than 3 seconds, apart from any
  /// configured delay. IsFresh also trusts a primary without a lease. Call every iteration.
  [[nodiscard]] bool IsCaughtUp(int64_t boot_us);
  /// The store time up to which the state has all of its shard's writes. After a restart, that is
  /// the time of the newest record. No value: the replica has no state.
  [[nodiscard]] std::optional<TimeMs> CompleteAtMs() const;
  /// When data last arrived from the primary, by the monotonic clock. No value: none is expected.
  [[nodiscard]] std::optional<int64_t> received_us() const {
    const ReplicaLink* const link = replication_.primary_link();
    const bool is_sent = link != nullptr && link->session() != nullptr &&
                         link->session()->state() >= ReplicaSession::State::kSnapshot;
    return is_sent ? std::optional(link->last_contact_us()) : std::nullopt;
  }
  /// Makes a standby abandon its full resync for its last complete copy. Returns whether it is, or
  /// will be, loading.
  [[nodiscard]] bool ReloadLastCopy();
  /// Whether the data is consistent, which it is not during a full resync.
  [[nodiscard]] bool is_whole() const { return !replication_.syncing(); }

  // ShardHost
  [[nodiscard]] Position newest() const override;
  [[nodiscard]] std::string_view origin() const override { return shard_.keys().origin(); }
  [[nodiscard]] bool IsRestored() const override;
  [[nodiscard]] bool IsBusy() const override { return events_.is_busy(); }
  [[nodiscard]] bool WasCurrent() const override { return was_fresh_; }
  [[nodiscard]] Rollback rollback() const override { return rollback_; }
  [[nodiscard]] bool CanWrite() const override {
    return !shard_.durability().Refuses() && !HasHungDisk();
  }
  [[nodiscard]] bool HasAnswered() const override;
  [[nodiscard]] TimeMs SinceAckMs(NodeId node) const override;
  [[nodiscard]] bool Lead(uint64_t epoch) override;
  void Follow(NodeId primary, const PeerAddress& address, uint64_t epoch) override;
  void Rest() override;
  void Wake() override { events_.wake(); }

 private:
  // RoleDirector
  [[nodiscard]] Role role() const override { return role_; }
  [[nodiscard]] bool ServesReplicas() const override;
  void AdjustLink(ReplicaLink::Options& options) const override;
  void CompleteGreeting(Hello& hello) const override;
  [[nodiscard]] bool AcksLoggedOnly() const override { return true; }
  [[nodiscard]] Result<void> CheckPrimary(const Welcome& welcome) const override;
  [[nodiscard]] Result<bool> PrepareFullSync(const Welcome& welcome) override;
  [[nodiscard]] bool KeepsLastCopy(const Welcome& welcome) const override;
  void BeforeReceiving() override;

  [[nodiscard]] Result<void> ResumeLineage();
  void WatchSync();
  [[nodiscard]] WriteBatch RevokeIfOutdated() const;
  [[nodiscard]] Result<void> BeginHistory(uint64_t epoch);
  void LeaveRole();
  void EndRollback();
  [[nodiscard]] bool HasHungDisk() const;
  [[nodiscard]] bool IsOfAnotherShard(uint64_t epoch) const;
  [[nodiscard]] bool MayGiveUpRecords();
  [[nodiscard]] Result<void> RewindInstead(const Welcome& welcome);

  Disk& disk_;
  Shard& shard_;
  Replication& replication_;
  const Events events_;
  ClusterMember* member_ = nullptr;
  Role role_ = Role::kReplica;               // or kPrimary
  uint64_t followed_epoch_ = 0;              // the primary's epoch must be at least this
  std::optional<uint64_t> rewind_to_;        // the last record to keep in a rollback
  bool rewinds_ = false;                     // the state is being reloaded
  std::optional<int64_t> sync_received_us_;  // received_us when WatchSync last looked
  TimeMs undo_sync_ms_ = 0;              // when a silent full resync is abandoned, by Shard::steady
  uint64_t given_up_incarnation_ = 0;    // the incarnation that allows a full resync
  std::optional<int64_t> caught_up_us_;  // when the replica was last caught up
  int64_t confirmed_us_ = 0;             // see ReplicaLink::ConfirmedUs
  bool was_fresh_ = false;               // IsFresh has returned true at least once
  TimeMs complete_ms_ = 0;               // see ReplicaSession::complete_ms
  Rollback rollback_ = Rollback::kNone;
  std::optional<uint64_t> first_own_;  // the first record created after a rollback
};

}  // namespace cloakroom
