#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/function_ref.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/env/network.h"
#include "store/persistence/persistence.h"
#include "store/replication/protocol/primary_stream.h"
#include "store/shard/shard.h"
#include "store/shard/store_clock.h"

namespace cloakroom {

/// A primary's replication streams, one for each connected replica.
class ReplicationStreams final : public StreamSource {
 public:
  struct Options {
    TimeMs timeout_ms = 60'000;
    TimeMs heartbeat_ms = 100;
    size_t snapshot_bytes_max = size_t{256} << 20;
  };
  struct Events {
    std::function<void()> wake;          // Step has work
    std::function<void()> acknowledged;  // a replica has acknowledged records
    /// Whether this node follows the peer that has sent `hello`, or is connecting to it. `address`
    /// is where the peer serves clients.
    std::function<bool(const Hello& hello, const PeerAddress& address)> follows{};
  };
  struct Counters {
    uint64_t full = 0;
    uint64_t partial = 0;
    uint64_t partial_refused = 0;  // full resyncs of replicas that had data
  };
  /// The client that a replica's connection began as.
  struct Client {
    uint64_t id;
    std::string account;  // empty: a node of the cluster
  };
  /// The status of one replica.
  struct Replica {
    std::string address;  // of its connection: "127.0.0.1:50412"
    std::string host;     // for clients
    uint16_t port = 0;    // for clients
    PrimaryStream::State state{};
    Ack ack;
    int64_t since_contact_ms = 0;
    int64_t age_ms = 0;  // of the connection
    Client client;
    bool present = false;  // whether CountAt counts it
    uint64_t member = 0;   // see Hello
    uint64_t incarnation = 0;
  };

  ReplicationStreams(Clock& clock, Disk* disk, Shard& shard, Persistence* persistence,
                     const Lineage& lineage, const std::string& node, Events events);
  ~ReplicationStreams() override;
  ReplicationStreams(const ReplicationStreams&) = delete;
  ReplicationStreams& operator=(const ReplicationStreams&) = delete;

  void set_options(const Options& options) { options_ = options; }
  /// Sets this node's own lag while it follows another node. Heartbeats pass it on.
  void set_behind_ms(TimeMs behind_ms) { behind_ms_ = behind_ms; }
  /// Sets StreamSource::lost_ms, which heartbeats pass on too.
  void set_lost_ms(TimeMs lost_ms) { lost_ms_ = lost_ms; }
  /// In a cluster, `holds_lease` returns whether this node holds the primary's lease.
  void SetLease(std::function<bool()> holds_lease) { holds_lease_ = std::move(holds_lease); }
  /// Adopts a replica's connection. `received` is the input already read from it.
  void Adopt(StreamPtr stream, std::string_view received, Client client);
  void Drop(uint64_t client_id, std::string_view reason);
  /// Sends snapshots and records for about `slice_us`. Returns whether more is ready to send.
  bool Step(int64_t slice_us);
  /// Issues one write to each replica that lacks records. Everything else is left to Step.
  void SendRecords();
  /// Corks or uncorks the connections of the present replicas. See Stream::SetCorked.
  void SetCorked(bool corked);
  void Housekeep();
  /// From now on, syncs the log before sending a snapshot. The replica discards its own state for
  /// the snapshot, and that state may be the only other copy of the newest records.
  void AwaitDiskForSnapshots() { awaits_disk_ = true; }
  void DropAll(std::string_view reason);
  /// Disconnects the replicas that have completed the handshake.
  void DropGreeted(std::string_view reason);
  /// Answers pending takeover requests. An error from `answer` is sent as a denial, except that
  /// kLoading only disconnects, so that the primary asks again. `answer` may call DropGreeted.
  void AnswerTakeOverRequests(FunctionRef<Result<void>(const Hello& asker)> answer);
  /// Sends a pub/sub message to all replicas that are receiving records.
  void SendPublished(const Publish& publish);

  [[nodiscard]] size_t size() const { return streams_.size(); }
  /// Memory used by outgoing snapshots and by records beyond the backlog. It is short-lived, so
  /// maxmemory does not count it. Limited to `snapshot_bytes_max` per replica.
  [[nodiscard]] size_t BufferBytes() const;
  void ForEach(FunctionRef<void(const Replica& replica)> visit) const;
  /// Also visits the connections whose Hello has not arrived yet.
  void ForEachConnection(FunctionRef<void(const Replica& replica)> visit) const;
  /// Sets the cluster members whose acknowledgements do not count for writes: see Hello::member.
  void SetStandbys(std::vector<uint64_t> members) { standbys_ = std::move(members); }
  /// How many replicas have applied record `sequence`, or synced it if `on_disk`. Excludes replicas
  /// that were unreachable for three seconds, or whose address now belongs to another process.
  [[nodiscard]] size_t CountAt(uint64_t sequence, bool on_disk, bool with_standbys = false) const;
  /// How many replicas are receiving records and were in contact within the last `lag_ms`.
  [[nodiscard]] size_t CountWithin(TimeMs lag_ms) const;
  [[nodiscard]] const Counters& counters() const { return counters_; }
  void ResetCounters() { counters_ = {}; }

  // StreamSource
  [[nodiscard]] const Lineage& lineage() const override { return lineage_; }
  [[nodiscard]] const OpLog& log() const override { return shard_.log(); }
  [[nodiscard]] TimeMs now() const override { return shard_.now(); }
  [[nodiscard]] TimeMs behind_ms() const override { return shard_.following() ? behind_ms_ : 0; }
  [[nodiscard]] TimeMs lost_ms() const override { return shard_.following() ? lost_ms_ : 0; }
  [[nodiscard]] std::optional<bool> HoldsLease() const override {
    return holds_lease_ ? std::optional(holds_lease_()) : std::nullopt;
  }
  [[nodiscard]] const WallOffsets& offsets() const override { return shard_.clock().offsets(); }
  [[nodiscard]] TimeMs last_backup_ms() const override {
    return persistence_ == nullptr ? 0 : persistence_->last_backup().time_ms();
  }
  [[nodiscard]] std::unique_ptr<SnapshotScan> BeginSnapshot() override;
  [[nodiscard]] bool IsOnDisk();
  [[nodiscard]] std::unique_ptr<WalTail> OpenTail(uint64_t next) override;
  [[nodiscard]] uint64_t Written() const override;
  void Wake() override { events_.wake(); }

 private:
  class ReplicaStream;
  bool StepStream(ReplicaStream& stream, int64_t until_us);
  [[nodiscard]] bool FormsCycle(const ReplicaStream& stream) const;
  [[nodiscard]] static const std::string& HostAt(const ReplicaStream& stream);
  void DropOlderConnections(const ReplicaStream& stream);
  [[nodiscard]] bool IsStandby(const ReplicaStream& stream) const;
  void RecordCapture();
  void EndCapture();
  void HoldRecords();
  void GiveUpSnapshots();
  void RecordAcks();
  [[nodiscard]] Result<void> RecordRequest(const Hello& asker);

  Clock& clock_;
  Disk* disk_;
  Shard& shard_;
  Persistence* persistence_;
  const Lineage& lineage_;
  const std::string& node_;
  Events events_;
  Options options_;
  TimeMs behind_ms_ = 0;
  TimeMs lost_ms_ = 0;
  std::function<bool()> holds_lease_;
  std::list<std::unique_ptr<ReplicaStream>> streams_;
  std::vector<uint64_t> applied_;  // scratch space for RecordAcks
  std::vector<uint64_t> standbys_;
  Counters counters_;
  bool captures_ = false;                    // a snapshot for a replica is being taken
  bool awaits_disk_ = false;                 // see AwaitDiskForSnapshots
  std::optional<uint64_t> awaited_on_disk_;  // the record for which a snapshot waits
  std::string asker_;                        // the sender of the last takeover request
  int64_t asked_us_ = 0;                     // TakeOver::asked_us of that request
};

}  // namespace cloakroom
