#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/network.h"
#include "store/replication/failover.h"
#include "store/replication/replication.h"
#include "store/replication/replication_status.h"
#include "store/replication/role_director.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Manages the role of a standalone server. The configuration sets it at startup, and REPLICAOF,
/// PROMOTE and FAILOVER change it.
class StandaloneRole final : private RoleDirector, private Failover::Node {
 public:
  struct Events {
    std::function<void()> promoted;  // PromoteAt has succeeded or failed
    /// A failover pauses or resumes writes. Nothing may be logged while they are paused.
    std::function<void(bool held)> hold_writes;
    /// Whether all replies waiting for replicas are done, and all undelivered tokens are settled.
    /// The first call caps the wait at Failover::kSettleUs. Polled every iteration until it returns
    /// true or the failover ends.
    std::function<bool()> settled;
    /// A failover or the saved role has made this node a replica of `primary`, or a primary
    /// (nullptr).
    std::function<void(const PeerAddress* primary)> role_changed;
  };

  /// Directs `replication`, which outlives this object.
  StandaloneRole(Clock& clock, Shard& shard, Replication& replication, Events events);
  ~StandaloneRole() override;
  StandaloneRole(const StandaloneRole&) = delete;
  StandaloneRole& operator=(const StandaloneRole&) = delete;

  /// Sets the primary that the configuration names. Call it before the state is loaded. If a saved
  /// promotion overrides it, Events::role_changed says so at once.
  void Configure(const std::optional<PeerAddress>& primary);
  /// Starts in the configured role, unless a promotion or failover has changed the role since the
  /// configuration was written. A primary starts a new history, because it may have lost records
  /// that replicas have. The state must be loaded. Fails on disk errors.
  [[nodiscard]] Result<void> Start();
  /// Records that the configuration has changed and now names `primary`. Fails on disk errors.
  [[nodiscard]] Result<void> RecordConfigured(const std::optional<PeerAddress>& primary);

  /// REPLICAOF host port. Data that the new primary lacks is saved to disk.
  ///   precondition  the role is not kHandingOver
  void Follow(const PeerAddress& primary);
  /// REPLICAOF NO ONE: makes this node a primary with a new epoch and history. It stays one after a
  /// restart.
  ///   errors  disk errors, which change nothing
  ///           kInvalid  there are delayed records: use PromoteAt
  [[nodiscard]] Result<void> Promote();
  /// Applies the delayed records up to `point`, then promotes this node. Later records are moved to
  /// a separate directory.
  ///   returns  false if it continues in the background and ends with Events::promoted
  ///   errors   kOutOfRange  `point` is before the applied state or after the newest record
  [[nodiscard]] Result<bool> PromoteAt(const PromotionPoint& point);

  /// FAILOVER. See Failover::Begin and protocol/PROTOCOL.md.
  void BeginFailover(const FailoverRequest& request);
  /// FAILOVER ABORT: this node stays the primary. If a replica was already asked to take over, this
  /// node begins a new epoch, because the replica may still take over.
  ///   precondition  failover() is not kNone
  ///   errors        disk errors, after which writes stay refused
  [[nodiscard]] Result<void> AbortFailover();
  [[nodiscard]] FailoverState failover() const { return failover_.state(); }

 private:
  // RoleDirector
  [[nodiscard]] Role role() const override { return failover_.role(); }
  [[nodiscard]] bool ServesReplicas() const override { return role() != Role::kInDoubt; }
  void AdjustLink(ReplicaLink::Options& options) const override;
  void CompleteGreeting(Hello& hello) const override {
    hello.take_over = failover_.take_over_request();
  }
  [[nodiscard]] ReplicaLink* successor_link() const override { return failover_.link(); }
  void TakenOver() override;
  [[nodiscard]] Result<void> TakeOverFrom(const Hello& primary) override;
  bool BeforeSending() override;
  void Stop() override { failover_.Stop(); }

  // Failover::Node
  [[nodiscard]] bool CanLogIn(const Ack& replica) const override {
    return replication_.WhyTurnedAwayBy(replica).empty();
  }
  [[nodiscard]] std::unique_ptr<ReplicaLink> Ask(const PeerAddress& replica) override {
    return replication_.MakeLink(replica);
  }
  [[nodiscard]] Result<void> RecordAsked(const PeerAddress& replica, bool forced) override;
  void RecordNotAsked() override;
  void HoldWrites(bool held) override { events_.hold_writes(held); }
  [[nodiscard]] bool RepliesAreSettled() override { return events_.settled(); }
  void StopServing() override;
  [[nodiscard]] Result<void> ServeAgain() override;

  [[nodiscard]] Result<void> Load();
  [[nodiscard]] Result<void> ResumeRole(FailoverRole kept);
  [[nodiscard]] Result<void> AskAgain(const PeerAddress& successor, FailoverRole kept);
  [[nodiscard]] Result<void> BeginAsPrimary();
  void BeginAsReplica(const PeerAddress& primary);
  [[nodiscard]] Result<void> PromoteAs(const std::optional<FailoverRole>& role);
  [[nodiscard]] std::optional<FailoverRole> PrimaryRole() const;
  void EndStarvation();
  void LogOverride() const;

  Shard& shard_;
  Replication& replication_;
  PersistedLineage& lineage_;
  const Events events_;
  Failover failover_;
  std::optional<PeerAddress> configured_;  // the primary that the configuration names
};

}  // namespace cloakroom
