#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "store/cluster/failover/cluster_member.h"
#include "store/cluster/failover/shard_host.h"
#include "store/env/network.h"
#include "store/replication/replication.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Connects a ClusterMember with this node's shard: hands on what the member says about the role,
/// and tells it what replicas have confirmed.
class ClusterCopy final : public ShardHost {
 public:
  struct Events {
    std::function<void()> wake;     // asks for a turn
    std::function<bool()> is_busy;  // see ShardHost::IsBusy
  };
  ClusterCopy(Shard& shard, Replication& replication, Events events)
      : shard_(shard), replication_(replication), events_(std::move(events)) {}

  /// Begins without a role. `member` will direct this object, and outlives it.
  ///   precondition  the state is loaded
  ///   errors        those of Replication::StartInCluster
  [[nodiscard]] Result<void> Begin(ClusterMember& member);

  /// Called when the state has been loaded again: see Replication::EndRewind.
  ///   errors  those of the disk
  [[nodiscard]] Result<void> Reloaded();

  /// The member allows the primary to make records and to answer clients, or does not any more.
  void SetServing(bool serves);
  /// Tells the member what the other copies have confirmed, and the shard what that promises.
  /// Called in each turn.
  void HandOnConfirmations();
  /// Up to which record another node has confirmed everything, as far as this node knows.
  [[nodiscard]] uint64_t ConfirmedBy(NodeId node) const;
  /// Whether the state is that which the primary had a moment ago, or longer ago if the copy is to
  /// be delayed. Called in each turn.
  [[nodiscard]] bool IsFresh(int64_t now_us);
  /// Whether the state is that of one moment. During a full sync it is not.
  [[nodiscard]] bool is_whole() const { return !replication_.syncing(); }

  // ShardHost
  [[nodiscard]] Position newest() const override;
  [[nodiscard]] std::string_view origin() const override { return shard_.keys().origin(); }
  [[nodiscard]] bool IsBusy() const override { return events_.is_busy(); }
  [[nodiscard]] bool WasCurrent() const override { return was_fresh_; }
  [[nodiscard]] bool CanWrite() const override { return !shard_.Refuses(); }
  [[nodiscard]] bool HasAnswered() const override;
  [[nodiscard]] bool Lead(uint64_t epoch) override;
  void Follow(NodeId primary, const PeerAddress& address, uint64_t epoch) override;
  void Rest() override;
  void Wake() override { events_.wake(); }

 private:
  [[nodiscard]] bool MayGiveUpRecords();

  Shard& shard_;
  Replication& replication_;
  const Events events_;
  ClusterMember* member_ = nullptr;
  uint64_t given_up_life_ = 0;       // in which the records may be replaced
  std::optional<int64_t> level_us_;  // when the copy was last level with a primary
  bool was_fresh_ = false;           // IsFresh has said yes
};

}  // namespace cloakroom
