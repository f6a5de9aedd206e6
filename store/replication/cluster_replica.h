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

/// This node's replica of a shard in a cluster, be it the primary or not. It takes the role that a
/// ClusterMember gives it, and tells the member what the other replicas have confirmed.
class ClusterReplica final : public ShardHost, private RoleDirector {
 public:
  struct Events {
    std::function<void()> wake;     // asks for a turn
    std::function<bool()> is_busy;  // see ShardHost::IsBusy
    /// This node was appointed, and is about to block until the new epoch is on disk.
    std::function<void()> appointed = [] {};
    /// The state has been given up, and cannot be loaded again. The process must stop.
    std::function<void(const Error& error)> failed = [](const Error& /*error*/) {};
  };
  ClusterReplica(Disk& disk, Shard& shard, Replication& replication, Events events)
      : disk_(disk), shard_(shard), replication_(replication), events_(std::move(events)) {}

  /// Begins without a role. `member` will direct this object, and outlives it.
  ///   precondition  the state is loaded
  ///   errors        those of the disk
  [[nodiscard]] Result<void> Begin(ClusterMember& member);

  /// Called when Persistence has loaded the state again after a Rewind. The replica has no role
  /// yet.
  ///   errors  those of the disk
  [[nodiscard]] Result<void> Reloaded();

  /// The member allows the primary to make records and to answer clients, or does not any more. The
  /// first record begins the primary's epoch.
  void SetServing(bool serves);
  /// Tells the member what the other replicas have confirmed, and the shard its commit index.
  /// Called in each turn.
  void HandOnConfirmations();
  /// Up to which record another node has confirmed everything, as far as this node knows.
  [[nodiscard]] uint64_t ConfirmedBy(NodeId node) const;
  /// Whether the state is that which the primary had a moment ago, or longer ago if the replica is
  /// to be delayed. False while reads would wait for a hung disk. Called in each turn.
  [[nodiscard]] bool IsFresh(int64_t now_us);
  /// Whether the state is that of one moment. During a full sync it is not.
  [[nodiscard]] bool is_whole() const { return !replication_.syncing(); }

  // ShardHost
  [[nodiscard]] Position newest() const override;
  [[nodiscard]] std::string_view origin() const override { return shard_.keys().origin(); }
  [[nodiscard]] bool IsBusy() const override { return events_.is_busy(); }
  [[nodiscard]] bool WasCurrent() const override { return was_fresh_; }
  [[nodiscard]] Rollback rollback() const override { return rollback_; }
  [[nodiscard]] bool CanWrite() const override {
    return !shard_.durability().Refuses() && !HasHungDisk();
  }
  [[nodiscard]] bool HasAnswered() const override;
  [[nodiscard]] bool Lead(uint64_t epoch) override;
  void Follow(NodeId primary, const PeerAddress& address, uint64_t epoch) override;
  void Rest() override;
  void Wake() override { events_.wake(); }

 private:
  // RoleDirector
  [[nodiscard]] Role role() const override { return role_; }
  [[nodiscard]] bool FeedsReplicas() const override;
  void AdjustLink(ReplicaLink::Options& options) const override;
  void CompleteGreeting(Hello& hello) const override;
  [[nodiscard]] bool AcksLoggedOnly() const override { return true; }
  [[nodiscard]] Result<void> CheckPrimary(const Welcome& welcome) const override;
  [[nodiscard]] Result<bool> PrepareFullSync(const Welcome& welcome) override;
  void BeforeReceiving() override;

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
  Role role_ = Role::kReplica;         // or kPrimary
  uint64_t followed_epoch_ = 0;        // the primary must be in this epoch, or in a later one
  std::optional<uint64_t> rewind_to_;  // the last record that stays
  bool rewinds_ = false;               // the return to it has begun
  uint64_t given_up_incarnation_ = 0;  // in which the records may be replaced
  std::optional<int64_t> level_us_;    // when the replica was last level with a primary
  bool was_fresh_ = false;             // IsFresh has said yes
  Rollback rollback_ = Rollback::kNone;
  std::optional<uint64_t> first_own_;  // the first record that it has made after a rollback
};

}  // namespace cloakroom
