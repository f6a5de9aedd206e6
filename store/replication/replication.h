#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/env/network.h"
#include "store/env/random.h"
#include "store/env/scheduler.h"
#include "store/persistence/persistence.h"
#include "store/replication/delayed_records.h"
#include "store/replication/diverged_states.h"
#include "store/replication/failover.h"
#include "store/replication/protocol/password_mark.h"
#include "store/replication/protocol/replica_session.h"
#include "store/replication/replica_link.h"
#include "store/replication/replication_feeds.h"
#include "store/replication/replication_state.h"
#include "store/replication/replication_status.h"
#include "store/shard/shard.h"
#include "store/shard/store_clock.h"

namespace cloakroom {

/// Connects a shard with the other nodes that hold it. A primary has a connection to each replica,
/// a replica has one to its primary. Failover knows which of the two this node is.
class Replication final : public ReplicaTarget, private Failover::Node {
 public:
  struct Options {
    ReplicaSession::Options auth;               // masteruser, masterauth
    uint64_t auth_mark = kNoPassword;           // of masterauth: see password_mark.h
    uint64_t password_mark = kPasswordUnknown;  // of what this node asks of clients
    uint16_t port = 0;                          // the port at which this node serves clients
    std::string host;            // the address at which it does; empty: that of its connections
    TimeMs timeout_ms = 60'000;  // repl-timeout: a connection ends after so long a silence
    TimeMs heartbeat_ms = 100;   // the time between two messages of an idle primary
    /// The memory for records that replicas may need again. Nothing is kept before the first
    /// replica connects.
    uint64_t backlog_bytes_max = 1 << 20;
    size_t image_bytes_max = size_t{256} << 20;  // the memory that a slow replica's image may take
    /// How old a record must be before a replica applies it. Without a disk it is applied at once.
    TimeMs apply_delay_ms = 0;
    TimeMs take_over_ms = 3000;  // the timeout of a connection that asks a replica to take over
  };
  struct Events {
    std::function<void()> wake;                             // Step has work
    std::function<void()> acknowledged;                     // a replica has acknowledged records
    std::function<void(const Publish& publish)> published;  // the primary has sent a message
    std::function<void()> promoted{};                       // PromoteAt has succeeded or failed
    /// A failover holds writes back, or lets them continue. While they are held, nothing may be
    /// logged.
    std::function<void(bool held)> hold_writes;
    /// Whether no reply waits for replicas any more, and every token that no client got is settled.
    /// The first call limits the wait to Failover::kSettleUs. Step asks again until the answer is
    /// yes or the failover ends.
    std::function<bool()> settled = [] { return true; };
    /// The state has been given up, and cannot be loaded again. The process must stop.
    std::function<void(const Error& error)> failed = [](const Error& /*error*/) {};
    /// A failover has made this node a replica of `primary`, or a primary (nullptr).
    std::function<void(const PeerAddress* primary)> role_changed;
  };
  struct Env {
    Clock& clock;
    Random& random;
    Scheduler& scheduler;
    Network& network;
    Disk* disk = nullptr;
  };

  /// `persistence` keeps the shard on disk. nullptr: nothing does.
  Replication(const Env& env, Shard& shard, Persistence* persistence, Options options);
  ~Replication() override;
  Replication(const Replication&) = delete;
  Replication& operator=(const Replication&) = delete;

  void SetEvents(Events events) { events_ = std::move(events); }
  void SetOptions(const Options& options);
  [[nodiscard]] const Options& options() const { return options_; }

  // The node's role.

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
  /// Applies the records that are held back as far as `wanted` says, and then promotes this node.
  /// Later records are kept in a directory of their own.
  ///   returns  false: it takes more turns, and Events::promoted is called at the end
  ///   errors   kOutOfRange  the point lies before what is applied, or after the newest record here
  [[nodiscard]] Result<bool> PromoteAt(const PromotionPoint& wanted);
  /// Whether PromoteAt is under way.
  [[nodiscard]] bool promoting() const { return promoting_.has_value(); }

  /// FAILOVER. See Failover::Begin and store/replication/protocol/PROTOCOL.md.
  void BeginFailover(const FailoverRequest& request) {
    failover_.Begin(request);
    events_.wake();
  }
  /// FAILOVER ABORT: this node stays the primary. If a replica was already asked to take over, this
  /// node begins a new epoch, because the replica may take over nevertheless.
  ///   precondition  failover() is not kNone
  ///   errors        those of the disk; then writes are still refused
  [[nodiscard]] Result<void> AbortFailover();
  /// Why this node could not log in to the replica that has sent this. Empty: it could.
  [[nodiscard]] std::string_view WhyTurnedAwayBy(const Ack& replica) const {
    return WhyTurnedAway(options_.auth.user, options_.auth_mark, replica.password_mark);
  }
  [[nodiscard]] FailoverState failover() const { return failover_.state(); }

  [[nodiscard]] Role role() const { return failover_.role(); }
  [[nodiscard]] bool in_doubt() const { return role() == Role::kInDoubt; }
  /// Whether this node takes no writes, because another one is the primary or may be.
  [[nodiscard]] bool is_replica() const { return role() == Role::kReplica || in_doubt(); }
  /// The connection to the primary, or to the replica that has not answered. nullptr: this node is
  /// a primary.
  [[nodiscard]] const ReplicaLink* link() const {
    return in_doubt() ? failover_.link() : link_.get();
  }
  /// How old the state is that a replica's clients read. 0 for a primary.
  [[nodiscard]] TimeMs LagMs() const;
  /// Whether a full sync is under way. The keyspace then holds an incomplete state.
  [[nodiscard]] bool syncing() const { return syncing_; }
  [[nodiscard]] const Lineage& lineage() const { return lineage_; }
  /// The id of this process, 40 hex digits. A process that asks a replica again to take over has
  /// the id of the process before.
  [[nodiscard]] const std::string& node() const { return node_; }

  // In a cluster the topology gives this node its role: see store/cluster/failover. Then none of the
  // functions above is called.

  struct ClusterCopy {
    uint64_t member = 0;             // the node's id in the cluster
    std::function<uint64_t()> life;  // the life of this copy
    /// Called before the records of this copy are given up. False: not yet, and it must connect
    /// again.
    std::function<bool()> may_give_up;
    /// The state is about to be loaded again, as of an earlier record. Until EndRewind, this copy
    /// has no role.
    std::function<void()> suspend;
    uint64_t epoch = 0;  // the primary must be in this epoch, or in a later one
  };
  /// Begins without a role.
  ///   precondition  the state is loaded
  ///   errors        those of the disk
  [[nodiscard]] Result<void> StartInCluster(ClusterCopy copy);
  /// Makes this node the primary of `epoch`. It makes no record before BeginServing.
  ///   errors  those of the disk; then nothing has changed
  [[nodiscard]] Result<void> Lead(uint64_t epoch);
  /// The primary may make records from now on. The first one begins its epoch. After
  /// Shard::set_following(true) this can be called again.
  void BeginServing();
  /// Follows the primary of `epoch`.
  void FollowInEpoch(const PeerAddress& primary, uint64_t epoch);
  /// Neither leads nor follows. The state stays as it is.
  void Rest();
  /// Called when Persistence has loaded the state again after a Rewind. This copy has no role yet.
  ///   errors  those of the disk
  [[nodiscard]] Result<void> EndRewind();

  // Following a Redis.

  /// Begins a history of this node's own, because the primary is a Redis and sends commands instead
  /// of records. Called once after link()->found_redis().
  ///   errors  those of the disk
  [[nodiscard]] Result<void> MakeOwnRecords();
  /// Saves an image of the state before it is replaced. `reason` is for the log.
  ///   returns  false: the image is being saved, as long as diverged().busy()
  ///   errors   kUnavailable  the image could not be saved; another call tries again. A node that
  ///                          keeps nothing on disk gets no error and goes without
  [[nodiscard]] Result<bool> KeepState(std::string_view reason);

  // Connections.

  /// Takes over the connection of a client that has said REPLICATE. `received` is the input after
  /// that command.
  void Adopt(StreamPtr stream, std::string_view received, uint64_t client_id = 0);
  /// Ends the connection to the primary, which is then made again.
  void DropPrimary(std::string_view reason);
  [[nodiscard]] const ReplicationFeeds& feeds() const { return feeds_; }
  [[nodiscard]] ReplicationFeeds& feeds() { return feeds_; }
  /// The states that this node has given up for another primary's, and where they are kept.
  [[nodiscard]] const DivergedStates& diverged() const { return diverged_; }

  /// Applies received records and sends new ones, for a slice of time. Called in each turn.
  ///   returns  whether there is more to do at once
  bool Step();
  /// Called some ten times a second.
  void Housekeep();
  /// Ends all connections. No event follows.
  void Stop();

  // ReplicaTarget
  [[nodiscard]] Hello Greeting() const override;
  void TakenOver() override;
  [[nodiscard]] RecordHeader newest() const override {
    return delayed_ == nullptr ? shard_.newest() : delayed_->newest();
  }
  [[nodiscard]] Result<void> Continue(const Welcome& welcome) override;
  [[nodiscard]] Result<Keyspace*> BeginFullSync(const Welcome& welcome) override;
  [[nodiscard]] Result<void> EndFullSync(const Welcome& welcome, const ImageHeader& header,
                                         uint64_t entries) override;
  [[nodiscard]] Result<void> Apply(const RecordHeader& header, std::string_view ops) override;
  void Published(const Publish& publish) override;
  void OnPrimaryImage(TimeMs time) override { shard_.clock().OnPrimaryImage(time); }
  void OnPrimaryTime(TimeMs now, const WallOffsets& offsets) override {
    shard_.clock().OnPrimaryTime(now, offsets);
  }

 private:
  // Failover::Node
  [[nodiscard]] bool CanLogIn(const Ack& replica) const override {
    return WhyTurnedAwayBy(replica).empty();
  }
  [[nodiscard]] std::unique_ptr<ReplicaLink> Ask(const PeerAddress& replica) override;
  [[nodiscard]] Result<void> NoteAsked(const PeerAddress& replica, bool forced) override;
  void NoteNotAsked() override;
  void HoldWrites(bool held) override { events_.hold_writes(held); }
  [[nodiscard]] bool RepliesAreSettled() override { return events_.settled(); }
  void StopServing() override;
  [[nodiscard]] Result<void> ServeAgain() override;

  // In replication_role.cc
  [[nodiscard]] Result<void> StartFrom(const std::optional<PeerAddress>& primary);
  [[nodiscard]] Result<void> ResumeRole();
  [[nodiscard]] Result<void> AskAgain();
  [[nodiscard]] std::optional<FailoverRole> PrimaryRole() const;
  void AnswerTakeOverRequests();
  [[nodiscard]] Result<void> TakeOverFrom(const Hello& primary);

  // In replication_cluster.cc
  [[nodiscard]] Result<void> CheckEpoch(const Welcome& welcome) const;
  [[nodiscard]] Result<void> RewindInstead(const Welcome& welcome);
  void StepRewind();

  // In replication_delay.cc
  [[nodiscard]] bool DelaysRecords() const;
  [[nodiscard]] bool CanTakeRecords();
  [[nodiscard]] Result<void> OpenDelayed(bool resume);
  [[nodiscard]] Result<void> ResumeDelayed(bool known, bool follows);
  void DelayRecord(const RecordHeader& header, std::string_view ops);
  void StopPromoting();
  bool StepDelayed(int64_t slice_us);
  [[nodiscard]] bool IsDue(const DelayedRecords::Record& record) const;
  void EndPromotion();
  void DropDelayed(std::string_view reason);
  [[nodiscard]] Result<void> SetDelayedAside();
  [[nodiscard]] Result<void> DelayFullSync();
  [[nodiscard]] Result<void> AwaitDue();
  [[nodiscard]] std::string DelayDirectory() const;

  void KeepBacklog();
  [[nodiscard]] ReplicaLink::Options LinkOptions() const;
  [[nodiscard]] std::unique_ptr<ReplicaLink> MakeLink(const PeerAddress& primary);
  [[nodiscard]] HistoryId Draw() const;
  [[nodiscard]] Result<void> SetState(Lineage lineage, std::optional<FailoverRole> role);
  [[nodiscard]] Result<void> SetLineage(Lineage lineage) {
    return SetState(std::move(lineage), kept_role_);
  }
  [[nodiscard]] Result<void> BeginHistory();
  [[nodiscard]] Result<void> BeginAsPrimary();
  [[nodiscard]] Result<void> PromoteAs(const std::optional<FailoverRole>& role);
  void FollowNow(const PeerAddress& primary);
  void SaveLineageIfNeeded();
  [[nodiscard]] bool IsPrimary(const Hello& hello, const PeerAddress& address) const;
  [[nodiscard]] Result<void> GiveUpSync();
  [[nodiscard]] Result<void> GiveUpState(uint64_t epoch);
  [[nodiscard]] bool IsOfAnotherShard(uint64_t epoch) const;
  [[nodiscard]] Result<void> KeepDiverged(const Welcome& welcome);
  [[nodiscard]] Result<void> AwaitState(std::string_view reason);

  Env env_;
  Shard& shard_;
  Persistence* persistence_;
  Options options_;
  Events events_;
  std::string node_;
  Lineage lineage_;
  bool lineage_is_loose_ = false;  // it is not on disk, because there are no files of this state
  bool keeps_backlog_ = false;
  bool syncing_ = false;
  ReplicationFeeds feeds_;
  DivergedStates diverged_;
  Failover failover_;
  std::unique_ptr<ReplicaLink> link_;      // in the role kReplica: the connection to the primary
  std::optional<PeerAddress> configured_;  // the primary that the configuration names
  std::optional<FailoverRole> kept_role_;  // what a failover has left on disk for the next start
  std::string asker_;                      // the node that has last asked this one to take over
  int64_t asked_us_ = 0;                   // the time of its newest request: TakeOver::asked_us

  std::unique_ptr<DelayedRecords> delayed_;  // the records that are held back, or nullptr
  int64_t delay_retry_us_ = 0;  // after their log could not be opened, not tried before this
  int64_t sync_wanted_us_ = 0;  // since when a full sync is delayed; 0: none is
  std::optional<PromotionPoint> promoting_;

  std::optional<ClusterCopy> cluster_;  // no value: this node stands alone
  std::optional<uint64_t> rewind_to_;   // the last record that stays
  bool rewinds_ = false;                // the return to it has begun
};

}  // namespace cloakroom
