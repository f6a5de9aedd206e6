#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/env/network.h"
#include "store/env/random.h"
#include "store/env/scheduler.h"
#include "store/persistence/persistence.h"
#include "store/replication/apply_delay.h"
#include "store/replication/diverged_states.h"
#include "store/replication/kept_lineage.h"
#include "store/replication/protocol/password_fingerprint.h"
#include "store/replication/protocol/replica_session.h"
#include "store/replication/replica_link.h"
#include "store/replication/replication_feeds.h"
#include "store/replication/role_director.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Connects a shard with the other nodes that hold it. A primary has a connection to each replica,
/// a replica has one to its primary. A RoleDirector decides which of the two this node is.
class Replication final : public ReplicaTarget {
 public:
  struct Options {
    ReplicaSession::Options auth;                      // masteruser, masterauth
    uint64_t auth_fingerprint = kNoPassword;           // of masterauth: see password_fingerprint.h
    uint64_t password_fingerprint = kPasswordUnknown;  // of what this node asks of clients
    uint16_t port = 0;                                 // the port at which this node serves clients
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

  // The node's state.

  /// Whether this node takes no writes, because another one is the primary or may be.
  [[nodiscard]] bool is_replica() const {
    return director_->role() == Role::kReplica || in_doubt();
  }
  [[nodiscard]] bool in_doubt() const { return director_->role() == Role::kInDoubt; }
  /// The connection to the primary, or to the replica that has not answered. nullptr: this node is
  /// a primary.
  [[nodiscard]] const ReplicaLink* link() const {
    return in_doubt() ? director_->successor_link() : link_.get();
  }
  /// How old the state is that a replica's clients read. 0 for a primary.
  [[nodiscard]] TimeMs LagMs() const;
  /// Whether a full sync is under way. The keyspace then holds an incomplete state.
  [[nodiscard]] bool syncing() const { return syncing_; }
  /// Whether a promotion waits for records that are held back.
  [[nodiscard]] bool promoting() const { return delay_.promoting(); }
  [[nodiscard]] const Lineage& lineage() const { return lineage_.get(); }
  /// The id of this process, 40 hex digits. A process that asks a replica again to take over has
  /// the id of the process before.
  [[nodiscard]] const std::string& node() const { return node_; }
  /// The states that this node has given up for another primary's, and where they are kept.
  [[nodiscard]] const DivergedStates& diverged() const { return diverged_; }

  // Connections.

  /// Takes over the connection of a client that has said REPLICATE. `received` is the input after
  /// that command.
  void Adopt(StreamPtr stream, std::string_view received, uint64_t client_id = 0);
  /// Ends the connection to the primary, which is then made again.
  void DropPrimary(std::string_view reason);
  [[nodiscard]] const ReplicationFeeds& feeds() const { return feeds_; }
  [[nodiscard]] ReplicationFeeds& feeds() { return feeds_; }
  /// Why this node could not log in to the replica that has sent this. Empty: it could.
  [[nodiscard]] std::string_view WhyTurnedAwayBy(const Ack& replica) const {
    return WhyTurnedAway(options_.auth.user, options_.auth_fingerprint,
                         replica.password_fingerprint);
  }

  /// Applies received records and sends new ones, for a slice of time. Called in each turn.
  ///   returns  whether there is more to do at once
  bool Step();
  /// Applies the records that have just arrived, so that the commands of this turn see them. A
  /// backlog is left to Step.
  void ApplyArrived();
  /// Called some ten times a second.
  void Housekeep();
  /// Ends all connections. No event follows.
  void Stop();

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

  // What a director does to the node. The errors are those of the disk.

  /// `director` must exist whenever this object is used, until the next call. nullptr: none.
  void SetDirector(RoleDirector* director) {
    director_ = director != nullptr ? director : &no_director_;
  }
  void set_node(std::string node) { node_ = std::move(node); }
  [[nodiscard]] KeptLineage& kept_lineage() { return lineage_; }
  [[nodiscard]] ApplyDelay& delay() { return delay_; }
  [[nodiscard]] Persistence* persistence() const { return persistence_; }
  /// The connection to the primary, or nullptr.
  [[nodiscard]] const ReplicaLink* primary_link() const { return link_.get(); }
  /// Asks for a call of Step.
  void Wake() const { events_.wake(); }

  /// Drops all replicas and follows `primary`. If that lacks some of this node's state, it is kept
  /// on disk.
  void Follow(const PeerAddress& primary);
  /// Follows the peer of `link`, which MakeLink has made.
  void FollowOver(std::unique_ptr<ReplicaLink> link);
  /// Ends the connection to the primary for good.
  void Unfollow();
  [[nodiscard]] std::unique_ptr<ReplicaLink> MakeLink(const PeerAddress& peer);
  /// From now on records stay in memory for replicas.
  void KeepBacklog();
  /// Begins a new history in the present epoch.
  [[nodiscard]] Result<void> BeginHistory();
  /// Gives up a full sync, if there is one. A part of an image is not a valid state, so the node
  /// begins empty.
  [[nodiscard]] Result<void> GiveUpSync();
  /// Replaces the state by an empty one, whose records have later epochs than `epoch`.
  [[nodiscard]] Result<void> GiveUpState(uint64_t epoch);
  /// Keeps a copy of what the new primary lacks, for a person, before the state is replaced.
  ///   errors  the copy is not durable yet: the state must stay, and the link tries again
  [[nodiscard]] Result<void> KeepDiverged(const Welcome& welcome);

  // ReplicaTarget
  [[nodiscard]] Hello Greeting() const override;
  void TakenOver() override { director_->TakenOver(); }
  [[nodiscard]] RecordHeader newest() const override { return delay_.newest(); }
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
  void OnLastBackup(TimeMs time_ms) override {
    if (persistence_ != nullptr) persistence_->last_backup().Merge(time_ms);
  }

 private:
  [[nodiscard]] ReplicaLink::Options LinkOptions() const;
  [[nodiscard]] bool IsPrimary(const Hello& hello, const PeerAddress& address) const;
  bool Receive();
  void Acknowledge();
  [[nodiscard]] Result<void> TakeOverFrom(const Hello& primary);
  [[nodiscard]] Result<void> AwaitState(std::string_view reason);

  Env env_;
  Shard& shard_;
  Persistence* persistence_;
  Options options_;
  Events events_;
  RoleDirector no_director_;
  RoleDirector* director_ = &no_director_;
  std::string node_;
  KeptLineage lineage_;
  bool keeps_backlog_ = false;
  bool syncing_ = false;
  ReplicationFeeds feeds_;
  DivergedStates diverged_;
  std::unique_ptr<ReplicaLink> link_;  // in the role kReplica: the connection to the primary
  ApplyDelay delay_;
};

}  // namespace cloakroom
