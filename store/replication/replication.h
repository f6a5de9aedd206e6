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
#include "store/replication/persisted_lineage.h"
#include "store/replication/protocol/password_fingerprint.h"
#include "store/replication/protocol/replica_session.h"
#include "store/replication/replica_link.h"
#include "store/replication/replication_streams.h"
#include "store/replication/role_director.h"
#include "store/replication/starvation.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Replicates a shard between nodes. A primary has a connection to each replica, and a replica has
/// one to its primary. A RoleDirector decides this node's role.
class Replication final : public ReplicaTarget {
 public:
  struct Options {
    ReplicaSession::Options auth;                      // masteruser, masterauth
    uint64_t auth_fingerprint = kNoPassword;           // of masterauth: see password_fingerprint.h
    uint64_t password_fingerprint = kPasswordUnknown;  // of this node's client password
    uint16_t port = 0;                                 // this node's client port
    std::string host;            // announced address; empty: the connection's address
    TimeMs timeout_ms = 60'000;  // repl-timeout: disconnect after this long without input
    TimeMs heartbeat_ms = 100;   // heartbeat interval of an idle primary
    /// Memory for records that replicas may need again. Unused until the first replica connects.
    uint64_t backlog_bytes_max = 1 << 20;
    size_t snapshot_bytes_max = size_t{256} << 20;  // memory limit for a replica's snapshot
    /// How old a record must be before a replica applies it. Without a disk it is applied at once.
    TimeMs apply_delay_ms = 0;
    TimeMs take_over_ms = 3000;  // connection timeout for a takeover request
  };
  struct Events {
    std::function<void()> wake;                             // Step has work
    std::function<void()> acknowledged;                     // a replica has acknowledged records
    std::function<void(const Publish& publish)> published;  // a pub/sub message from the primary
  };
  struct Env {
    Clock& clock;
    Random& random;
    Scheduler& scheduler;
    Network& network;
    Disk* disk = nullptr;
  };

  /// `persistence` may be null.
  Replication(const Env& env, Shard& shard, Persistence* persistence, Options options);
  ~Replication() override;
  Replication(const Replication&) = delete;
  Replication& operator=(const Replication&) = delete;

  void SetEvents(Events events) { events_ = std::move(events); }
  void SetOptions(const Options& options);
  [[nodiscard]] const Options& options() const { return options_; }

  // The node's state.

  /// Whether this node refuses writes because another node is, or may be, the primary.
  [[nodiscard]] bool is_replica() const {
    return director_->role() == Role::kReplica || in_doubt();
  }
  [[nodiscard]] bool in_doubt() const { return director_->role() == Role::kInDoubt; }
  /// The connection to the primary or, while in_doubt(), to the successor. nullptr on a primary.
  [[nodiscard]] const ReplicaLink* link() const {
    return in_doubt() ? director_->successor_link() : link_.get();
  }
  /// The staleness of reads on a replica. 0 on a primary.
  [[nodiscard]] TimeMs LagMs() const;
  /// Whether a full resync is under way. The keyspace then holds an incomplete state.
  [[nodiscard]] bool syncing() const { return syncing_; }
  [[nodiscard]] bool may_undo_sync() const {
    return syncing_ && persistence_ != nullptr && persistence_->has_old_state();
  }
  /// Abandons a full sync, and starts loading the previous state: see Persistence::Reload.
  ///   precondition  may_undo_sync(), and there is no link
  [[nodiscard]] Result<void> UndoSync();
  /// Whether a promotion waits for delayed records.
  [[nodiscard]] bool promoting() const { return delay_.promoting(); }
  [[nodiscard]] const Lineage& lineage() const { return lineage_.get(); }
  /// This process's id, 40 hex digits. A process that resumes a takeover request after a restart
  /// keeps its predecessor's id.
  [[nodiscard]] const std::string& node() const { return node_; }
  /// Saved copies of data that a new primary lacked.
  [[nodiscard]] const DivergedStates& diverged() const { return diverged_; }

  // Connections.

  /// Adopts the connection of a client that sent REPLICATE. `received` is the input after it.
  void Adopt(StreamPtr stream, std::string_view received, ReplicationStreams::Client client);
  /// Disconnects from the primary. The link reconnects.
  void DropPrimary(std::string_view reason);
  [[nodiscard]] const ReplicationStreams& streams() const { return streams_; }
  [[nodiscard]] ReplicationStreams& streams() { return streams_; }
  /// Why this node could not authenticate to the sender of the acknowledgement. Empty if it could.
  [[nodiscard]] std::string_view WhyTurnedAwayBy(const Ack& replica) const {
    return AuthFailureReason(options_.auth.user, options_.auth_fingerprint,
                             replica.password_fingerprint);
  }

  /// Applies received records and sends new ones, for a limited time. Call every iteration. Returns
  /// whether more work is ready.
  bool Step();
  /// Applies newly arrived records, so that this iteration's commands see them. Leaves a backlog to
  /// Step.
  void ApplyArrived();
  /// Called about ten times a second.
  void Housekeep();
  /// Ends all connections. No event follows.
  void Stop();

  // Replicating from Redis.

  /// Starts a local history, because the primary is a Redis server server and sends commands
  /// instead of records. Call once after link()->found_redis(). Fails on disk errors.
  [[nodiscard]] Result<void> MakeOwnRecords();
  /// Saves a snapshot of the state before it is replaced, and logs `reason`. Returns false while
  /// diverged().busy(). A node without persistence succeeds without saving.
  ///   errors  kUnavailable  the snapshot could not be saved; another call retries
  [[nodiscard]] Result<bool> KeepState(std::string_view reason);

  // For the RoleDirector. All errors are disk errors.

  /// `director` may be null. Otherwise it must stay valid until it is replaced.
  void SetDirector(RoleDirector* director) {
    director_ = director != nullptr ? director : &no_director_;
  }
  void set_node(std::string node) { node_ = std::move(node); }
  [[nodiscard]] PersistedLineage& kept_lineage() { return lineage_; }
  [[nodiscard]] ApplyDelay& delay() { return delay_; }
  [[nodiscard]] Persistence* persistence() const { return persistence_; }
  /// The connection to the primary, or nullptr.
  [[nodiscard]] const ReplicaLink* primary_link() const { return link_.get(); }
  void Wake() const { events_.wake(); }

  /// Disconnects all replicas and follows `primary`. Data that `primary` lacks is saved to disk.
  void Follow(const PeerAddress& primary);
  /// Follows the peer of `link`, which must come from MakeLink.
  void FollowOver(std::unique_ptr<ReplicaLink> link);
  /// Disconnects from the primary without reconnecting.
  void Unfollow();
  [[nodiscard]] std::unique_ptr<ReplicaLink> MakeLink(const PeerAddress& peer);
  /// Starts retaining records in memory for replicas.
  void KeepBacklog();
  [[nodiscard]] Starvation& starvation() { return starvation_; }
  /// Returns the first batch for a new primary that lacks confirmed logouts because of `cause`. See
  /// past_sessions.h.
  [[nodiscard]] WriteBatch RevokeOutdatedSessions(std::string_view cause) const;
  /// Begins a new history in the current epoch.
  [[nodiscard]] Result<void> BeginHistory();
  /// Aborts any full resync. A partial snapshot is not a valid state, so the node becomes empty.
  [[nodiscard]] Result<void> GiveUpSync();
  /// Replaces the state by an empty one, whose records have later epochs than `epoch`.
  [[nodiscard]] Result<void> GiveUpState(uint64_t epoch);
  /// Saves the data that the new primary lacks, before the state is replaced.
  ///   errors  the copy is not durable yet, so the state must be kept; the link retries
  [[nodiscard]] Result<void> KeepDiverged(const Welcome& welcome);

  // ReplicaTarget
  [[nodiscard]] Hello Greeting() const override;
  void TakenOver() override { director_->TakenOver(); }
  [[nodiscard]] RecordHeader newest() const override { return delay_.newest(); }
  [[nodiscard]] Result<void> Continue(const Welcome& welcome) override;
  [[nodiscard]] Result<Keyspace*> BeginFullSync(const Welcome& welcome) override;
  [[nodiscard]] Result<void> EndFullSync(const Welcome& welcome, const SnapshotHeader& header,
                                         uint64_t entries) override;
  [[nodiscard]] Result<void> Apply(const RecordHeader& header, std::string_view ops) override;
  void Published(const Publish& publish) override;
  void OnPrimarySnapshot(TimeMs time) override { shard_.clock().OnPrimarySnapshot(time); }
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
  PersistedLineage lineage_;
  bool keeps_backlog_ = false;
  bool syncing_ = false;
  ReplicationStreams streams_;
  DivergedStates diverged_;
  std::unique_ptr<ReplicaLink> link_;  // in the role kReplica: the connection to the primary
  ApplyDelay delay_;
  Starvation starvation_;
};

}  // namespace cloakroom
