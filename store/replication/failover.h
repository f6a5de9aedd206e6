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
#include "store/replication/replication_feeds.h"
#include "store/replication/replication_status.h"
#include "store/replication/role_director.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Knows the role of a lone server, and hands the role of the primary over to a replica as planned.
///
///   from          to            when
///   kPrimary      kHandingOver  Begin
///   kHandingOver  kPrimary      no replica has everything in time, or the asked one refuses
///   kHandingOver  kInDoubt      the connection breaks after the replica was asked
///   kHandingOver  kReplica      the replica has taken over
///   kInDoubt      kReplica      the replica has taken over
///   kInDoubt      kPrimary      the replica says that it has not taken over
///   kPrimary      kInDoubt      Resume: the process before this one had asked a replica
///   any           any           the configuration or a person gives the node a role
///
/// One rule keeps two nodes from being the primary at once: after a replica may have received the
/// request to take over, this node takes no write until it knows that the replica has not. The rule
/// holds across a restart, because the request is noted on disk before it is sent.
class Failover {
 public:
  /// What a failover does to its node.
  class Node {
   public:
    virtual ~Node() = default;
    /// Whether the replica that has sent this would let the node in, as far as it has told.
    [[nodiscard]] virtual bool CanLogIn(const Ack& replica) const = 0;
    /// Makes a connection that asks `replica` to take over. See take_over_request().
    [[nodiscard]] virtual std::unique_ptr<ReplicaLink> Ask(const PeerAddress& replica) = 0;
    /// Notes on disk that `replica` is asked to take over. Another start then asks it again.
    [[nodiscard]] virtual Result<void> NoteAsked(const PeerAddress& replica, bool forced) = 0;
    /// Notes on disk that nobody is asked to take over any more.
    virtual void NoteNotAsked() = 0;
    /// Holds writes back, or lets them continue.
    virtual void HoldWrites(bool held) = 0;
    /// Whether no reply waits for replicas any more. The first call limits that wait to kSettleUs.
    [[nodiscard]] virtual bool RepliesAreSettled() = 0;
    /// Refuses writes and drops all replicas, since nobody knows who the primary is.
    virtual void StopServing() = 0;
    /// Takes writes again after StopServing, in a new history.
    ///   errors  those of the disk; writes are still refused
    [[nodiscard]] virtual Result<void> ServeAgain() = 0;
  };

  /// How long replies that wait for replicas may hold up a failover.
  static constexpr int64_t kSettleUs = 100'000;

  Failover(Clock& clock, Shard& shard, const ReplicationFeeds& feeds, Node& node)
      : clock_(clock), shard_(shard), feeds_(feeds), node_(node) {}

  [[nodiscard]] Role role() const { return role_; }
  /// How far a failover has come, as INFO shows it.
  [[nodiscard]] FailoverState state() const {
    return attempt_ ? attempt_->state : FailoverState::kNone;
  }
  /// The connection to the replica that is asked to take over, or nullptr.
  [[nodiscard]] ReplicaLink* link() const { return link_.get(); }
  /// The request that the greeting of link() carries, if there is a failover.
  [[nodiscard]] std::optional<TakeOver> take_over_request() const;

  /// What Resume was called with, or 0.
  [[nodiscard]] int64_t asked_from_us() const { return asked_from_us_; }

  /// Holds writes back until a replica has everything, and then asks it to take over.
  ///   precondition  the role is kPrimary
  void Begin(const FailoverRequest& request);
  /// Asks `replica` again after a restart. `asked_from_us` is added to the monotonic clock, so that
  /// each request has a later time than those of earlier processes.
  void Resume(const PeerAddress& replica, bool forced, int64_t asked_from_us);
  /// Ends a failover before a replica is asked. Otherwise the role becomes kInDoubt: the caller
  /// must promote the node to a new epoch, because the replica may take over nevertheless.
  ///   precondition  state() is not kNone
  void Abort();

  /// Gives the node another role. Ends a failover without telling anybody.
  void SetRole(Role role);
  /// Ends all connections, because the node stops. The role stays.
  void Stop();
  /// The replica has taken over, which it says through link(). The role becomes kReplica.
  ///   returns  link(), which leads to the new primary
  [[nodiscard]] std::unique_ptr<ReplicaLink> TakenOver();

  /// Called in each turn. Returns whether there is more to do at once.
  bool Step();

 private:
  /// A failover under way.
  struct Attempt {
    FailoverRequest request;
    int64_t until_us = 0;  // when `request` has timed out
    FailoverState state = FailoverState::kWaitingForSync;
    bool asked = false;    // the replica may have received the request to take over
    int64_t retry_us = 0;  // ServeAgain has failed and is not called again before
  };

  void AwaitSync();
  void AskToTakeOver(const PeerAddress& replica);
  bool AwaitAnswer();
  void EnterDoubt();
  void EndDoubt();
  void End(std::string_view reason);

  Clock& clock_;
  Shard& shard_;
  const ReplicationFeeds& feeds_;
  Node& node_;
  Role role_ = Role::kPrimary;
  std::optional<Attempt> attempt_;     // in kHandingOver and kInDoubt
  std::unique_ptr<ReplicaLink> link_;  // in kInProgress
  int64_t asked_from_us_ = 0;          // see Resume
};

}  // namespace cloakroom
