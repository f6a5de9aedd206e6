#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/network.h"
#include "store/replication/protocol/messages.h"
#include "store/replication/replica_link.h"
#include "store/replication/replication_status.h"
#include "store/replication/replication_streams.h"
#include "store/replication/role_director.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Tracks a standalone server's role, and runs planned failovers to a replica.
///
///   from          to            when
///   kPrimary      kHandingOver  Begin
///   kHandingOver  kPrimary      no replica catches up in time, or the chosen one refuses
///   kHandingOver  kInDoubt      the connection breaks after the replica was asked
///   kHandingOver  kReplica      the replica has taken over
///   kInDoubt      kReplica      the replica has taken over
///   kInDoubt      kPrimary      the replica says that it has not taken over
///   kPrimary      kInDoubt      Resume: the previous process had asked a replica
///   any           any           the configuration or the operator assigns a role
///
/// One rule prevents split brain: once a replica may have received the takeover request, this node
/// accepts no writes until it knows that the replica has not taken over. The rule holds across
/// restarts, because the request is persisted before it is sent.
class Failover {
 public:
  /// The operations that a failover performs on its node.
  class Node {
   public:
    virtual ~Node() = default;
    /// Whether this node could authenticate to the replica, judging by its acknowledgement.
    [[nodiscard]] virtual bool CanLogIn(const Ack& replica) const = 0;
    /// Opens a connection that asks `replica` to take over. See take_over_request().
    [[nodiscard]] virtual std::unique_ptr<ReplicaLink> Ask(const PeerAddress& replica) = 0;
    /// Persists the takeover request, so that a restart sends it again.
    [[nodiscard]] virtual Result<void> RecordAsked(const PeerAddress& replica, bool forced) = 0;
    /// Clears the persisted takeover request.
    virtual void RecordNotAsked() = 0;
    /// Pauses or resumes writes.
    virtual void HoldWrites(bool held) = 0;
    /// Whether all replies waiting for replicas are done. The first call caps the wait at
    /// kSettleUs.
    [[nodiscard]] virtual bool RepliesAreSettled() = 0;
    /// Refuses writes and disconnects all replicas, because the primary is unknown.
    virtual void StopServing() = 0;
    /// Resumes writes after StopServing, in a new history. After a disk error they stay refused.
    [[nodiscard]] virtual Result<void> ServeAgain() = 0;
  };

  /// How long replies that wait for replicas may hold up a failover.
  static constexpr int64_t kSettleUs = 100'000;

  Failover(Clock& clock, Shard& shard, const ReplicationStreams& streams, Node& node)
      : clock_(clock), shard_(shard), streams_(streams), node_(node) {}

  [[nodiscard]] Role role() const { return role_; }
  /// The failover's progress, for INFO.
  [[nodiscard]] FailoverState state() const {
    return attempt_ ? attempt_->state : FailoverState::kNone;
  }
  /// The connection to the replica that is asked to take over, or nullptr.
  [[nodiscard]] ReplicaLink* link() const { return link_.get(); }
  /// The request to send in the greeting of link(), during a failover.
  [[nodiscard]] std::optional<TakeOver> take_over_request() const;

  /// The value passed to Resume, or 0.
  [[nodiscard]] int64_t asked_from_us() const { return asked_from_us_; }

  /// Pauses writes until a replica has caught up, then asks that replica to take over.
  ///   precondition  the role is kPrimary
  void Begin(const FailoverRequest& request);
  /// Asks `replica` again after a restart. `asked_from_us` is added to the monotonic clock, so that
  /// each request has a later time than those of earlier processes.
  void Resume(const PeerAddress& replica, bool forced, int64_t asked_from_us);
  /// Cancels the failover. If a replica was already asked, it may still take over, so the role
  /// becomes kInDoubt and the caller must promote this node to a new epoch.
  ///   precondition  state() is not kNone
  void Abort();

  /// Sets the role. Abandons any failover without notifications.
  void SetRole(Role role);
  /// Closes all connections at shutdown, without changing the role.
  void Stop();
  /// Call when the replica confirms the takeover. Changes the role to kReplica and releases link(),
  /// which now leads to the new primary.
  [[nodiscard]] std::unique_ptr<ReplicaLink> TakenOver();

  /// Call every iteration. Returns whether more work is ready.
  bool Step();

 private:
  struct Attempt {
    FailoverRequest request;
    int64_t until_us = 0;  // when `request` times out
    FailoverState state = FailoverState::kWaitingForSync;
    bool asked = false;    // the replica may have received the request to take over
    int64_t retry_us = 0;  // earliest retry after ServeAgain failed
  };

  void AwaitSync();
  void AskToTakeOver(const PeerAddress& replica);
  bool AwaitAnswer();
  void EnterDoubt();
  void EndDoubt();
  void End(std::string_view reason);

  Clock& clock_;
  Shard& shard_;
  const ReplicationStreams& streams_;
  Node& node_;
  Role role_ = Role::kPrimary;
  std::optional<Attempt> attempt_;     // in kHandingOver and kInDoubt
  std::unique_ptr<ReplicaLink> link_;  // in kInProgress
  int64_t asked_from_us_ = 0;          // see Resume
};

}  // namespace cloakroom
