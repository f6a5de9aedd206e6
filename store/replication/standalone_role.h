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

/// The role of a server outside of a cluster. The configuration gives it at a start, and REPLICAOF,
/// PROMOTE and FAILOVER change it.
class StandaloneRole final : private RoleDirector, private Failover::Node {
 public:
  struct Events {
    std::function<void()> promoted;  // PromoteAt has succeeded or failed
    /// A failover holds writes back, or lets them continue. While they are held, nothing may be
    /// logged.
    std::function<void(bool held)> hold_writes;
    /// Whether no reply waits for replicas any more, and every token that no client got is settled.
    /// The first call limits the wait to Failover::kSettleUs. Each turn asks again until the answer
    /// is yes or the failover ends.
    std::function<bool()> settled;
    /// A failover has made this node a replica of `primary`, or a primary (nullptr).
    std::function<void(const PeerAddress* primary)> role_changed;
  };

  /// Directs `replication`, which outlives this object.
  StandaloneRole(Clock& clock, Shard& shard, Replication& replication, Events events);
  ~StandaloneRole() override;
  StandaloneRole(const StandaloneRole&) = delete;
  StandaloneRole& operator=(const StandaloneRole&) = delete;

  /// Begins in the role that the configuration gives: a replica of `primary`, or a primary. If a
  /// failover has changed the role since the configuration was written, that role counts. A primary
  /// begins a new history, because it may have lost records that replicas have.
  ///   precondition  the state is loaded
  ///   errors        those of the disk
  [[nodiscard]] Result<void> Start(const std::optional<PeerAddress>& primary);
  /// Notes that the configuration was written again and names `primary`.
  ///   errors  those of the disk
  [[nodiscard]] Result<void> NoteConfigured(const std::optional<PeerAddress>& primary);

  /// REPLICAOF host port. If the new primary lacks some of this node's state, that is kept on disk.
  ///   precondition  the role is not kHandingOver
  void Follow(const PeerAddress& primary);
  /// REPLICAOF NO ONE: makes this node a primary with a new epoch and history.
  ///   errors  those of the disk; then nothing has changed
  ///           kInvalid  records are held back: PromoteAt says what becomes of them
  [[nodiscard]] Result<void> Promote() { return PromoteAs(std::nullopt); }
  /// Applies the records that are held back as far as `point` says, and then promotes this node.
  /// Later records are kept in a directory of their own.
  ///   returns  false: it takes more turns, and Events::promoted is called at the end
  ///   errors   kOutOfRange  the point lies before what is applied, or after the newest record here
  [[nodiscard]] Result<bool> PromoteAt(const PromotionPoint& point);

  /// FAILOVER. See Failover::Begin and protocol/PROTOCOL.md.
  void BeginFailover(const FailoverRequest& request);
  /// FAILOVER ABORT: this node stays the primary. If a replica was already asked to take over, this
  /// node begins a new epoch, because the replica may take over nevertheless.
  ///   precondition  failover() is not kNone
  ///   errors        those of the disk; then writes are still refused
  [[nodiscard]] Result<void> AbortFailover();
  [[nodiscard]] FailoverState failover() const { return failover_.state(); }

 private:
  // RoleDirector
  [[nodiscard]] Role role() const override { return failover_.role(); }
  [[nodiscard]] bool FeedsReplicas() const override { return role() != Role::kInDoubt; }
  void AdjustLink(ReplicaLink::Options& options) const override;
  void CompleteGreeting(Hello& hello) const override {
    hello.take_over = failover_.take_over_request();
  }
  [[nodiscard]] ReplicaLink* successor_link() const override { return failover_.link(); }
  void TakenOver() override;
  [[nodiscard]] Result<void> TakeOverFrom(const Hello& primary) override;
  bool BeforeSending() override { return failover_.Step(); }
  void Stop() override { failover_.Stop(); }

  // Failover::Node
  [[nodiscard]] bool CanLogIn(const Ack& replica) const override {
    return replication_.WhyTurnedAwayBy(replica).empty();
  }
  [[nodiscard]] std::unique_ptr<ReplicaLink> Ask(const PeerAddress& replica) override {
    return replication_.MakeLink(replica);
  }
  [[nodiscard]] Result<void> NoteAsked(const PeerAddress& replica, bool forced) override;
  void NoteNotAsked() override;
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

  Shard& shard_;
  Replication& replication_;
  KeptLineage& lineage_;
  const Events events_;
  Failover failover_;
  std::optional<PeerAddress> configured_;  // the primary that the configuration names
};

}  // namespace cloakroom
