#include "store/replication/replication_streams.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "store/base/inject_bug.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr size_t kSendBytes = size_t{128} << 10;  // the size of one write to a replica
// The time per iteration spent on a replica's snapshot, during which clients wait. The replica
// needs longer than this to load the output, so a longer slice would not help.
constexpr int64_t kSnapshotSliceUs = 100;
// A replica sends a message at least once a second. If it is silent for this long, it may have
// crashed and lost its unsynced records.
constexpr int64_t kStreamPresentUs = 3'000'000;
constexpr int64_t kUnderWayUs = 1'000'000;  // Data from a dead process may arrive this much later.
// Heartbeats are sent even while records are flowing.
constexpr int64_t kHeartbeatMaxUs = 1'000'000;
constexpr int64_t kClusterHeartbeatMaxUs = 200'000;  // A cluster's replicas depend on the echoes.

/// Returns the host part of an address such as "127.0.0.1:50412" or "[::1]:50412".
std::string HostOf(const std::string& address) {
  std::string host = address.substr(0, address.rfind(':'));
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  return host;
}

}  // namespace

/// The primary's connection to one replica.
class ReplicationStreams::ReplicaStream final : public StreamEvents {
 public:
  ReplicaStream(ReplicationStreams& owner, StreamPtr its_stream, std::string_view received,
                Client its_client)
      : stream(std::move(its_stream)),
        protocol(owner, owner.node_),
        client(std::move(its_client)),
        owner_(owner),
        began_us(owner.clock_.MonotonicUs()),
        last_contact_us(began_us),
        sent_us(last_contact_us) {
    stream->SetEvents(this);
    address = stream->info().peer;
    host = HostOf(address);
    out = "+OK\r\n";
    Take(received);
    stream->StartReading();
  }

  // Implementation of StreamEvents
  [[nodiscard]] std::span<char> ReadSpace() override { return space_; }
  void Received(size_t size_bytes) override { Take({space_.data(), size_bytes}); }
  void Ended() override { Lose("it closed the connection"); }
  void Broken() override { Lose("the connection broke"); }
  void Written() override { owner_.events_.wake(); }

  void Lose(std::string_view reason) {
    if (lost.empty()) lost = reason;
    owner_.events_.wake();
  }
  /// Ends the connection. Sends the reason to the peer if that is still possible.
  void Deny(std::string_view reason) {
    AppendMessage(out, MessageKind::kDenied, reason);
    static_cast<void>(stream->TryWrite(out));
    Lose(reason);
  }

  /// Whether the replica is connected and still has the records that it acknowledged. A connection
  /// counts only after the handshake, because until then the replica's previous one still counts.
  [[nodiscard]] bool Present() const {
    return greeted && protocol.state() == PrimaryStream::State::kRecords && lost.empty() &&
           !doubted_us && owner_.clock_.MonotonicUs() - last_contact_us <= kStreamPresentUs;
  }

  StreamPtr stream;
  PrimaryStream protocol;
  const Client client;
  std::string address;
  std::string host;
  std::string out;
  size_t sending_bytes = 0;  // the buffer size of the write in progress
  std::string lost;          // the reason for the disconnection, or empty while connected
  bool greeted = false;

 private:
  void Take(std::string_view bytes) {
    const bool was_present = Present();
    last_contact_us = owner_.clock_.MonotonicUs();
    if (doubted_us && last_contact_us - *doubted_us > kUnderWayUs) doubted_us.reset();
    const Ack before = protocol.ack();
    const Result<void> taken = protocol.Receive(bytes);
    if (!taken) return Deny(taken.error().message);
    if (protocol.ack().applied != before.applied || protocol.ack().disk != before.disk ||
        !was_present) {
      owner_.RecordAcks();
      owner_.events_.acknowledged();
    }
    owner_.events_.wake();
  }

  ReplicationStreams& owner_;
  std::array<char, 4096> space_{};

 public:
  const int64_t began_us;
  int64_t last_contact_us;
  int64_t sent_us;
  int64_t beat_us = 0;                // when the last heartbeat was sent
  std::optional<int64_t> doubted_us;  // when another process appeared at the replica's address
};

/// The host at which the replica serves clients.
const std::string& ReplicationStreams::HostAt(const ReplicaStream& stream) {
  const std::string& told = stream.protocol.hello().host;
  return told.empty() ? stream.host : told;
}

ReplicationStreams::ReplicationStreams(Clock& clock, Disk* disk, Shard& shard,
                                       Persistence* persistence, const Lineage& lineage,
                                       const std::string& node, Events events)
    : clock_(clock),
      disk_(disk),
      shard_(shard),
      persistence_(persistence),
      lineage_(lineage),
      node_(node),
      events_(std::move(events)) {}
ReplicationStreams::~ReplicationStreams() { EndCapture(); }

void ReplicationStreams::Adopt(StreamPtr stream, std::string_view received, Client client) {
  streams_.push_back(
      std::make_unique<ReplicaStream>(*this, std::move(stream), received, std::move(client)));
  Log(LogLevel::kNotice, "Replica {} requests replication", streams_.back()->address);
}

void ReplicationStreams::Drop(uint64_t client_id, std::string_view reason) {
  for (const auto& stream : streams_)
    if (stream->client.id == client_id) stream->Lose(reason);
}

bool ReplicationStreams::Step(int64_t slice_us) {
  if (streams_.empty()) {
    HoldRecords();
    return false;
  }
  const int64_t until_us = clock_.MonotonicUs() + slice_us;
  // Only one snapshot runs at a time. A standby's gives way to that of another member, or a slow
  // link between the regions would leave the shard without a replica.
  const bool member_waits = captures_ && std::ranges::any_of(streams_, [this](const auto& stream) {
                              return stream->protocol.state() == PrimaryStream::State::kWaiting &&
                                     stream->protocol.hello().member != 0 && !IsStandby(*stream);
                            });
  bool more = false;
  for (const auto& stream : streams_) {
    if (member_waits && stream->protocol.state() == PrimaryStream::State::kSnapshot &&
        IsStandby(*stream))
      stream->Lose("it is a standby, and another replica needs a snapshot first");
    if (StepStream(*stream, until_us)) more = true;
  }
  const size_t gone = std::erase_if(streams_, [](const auto& stream) {
    if (stream->lost.empty()) return false;
    Log(LogLevel::kWarning, "Replica {} disconnected: {}", stream->address, stream->lost);
    return true;
  });
  // The replica that was waiting for a snapshot may have disconnected.
  if (gone > 0) awaited_on_disk_.reset();
  RecordCapture();
  HoldRecords();
  return more;
}

void ReplicationStreams::SendRecords() {
  for (const auto& stream : streams_)
    if (stream->greeted && stream->protocol.state() == PrimaryStream::State::kRecords &&
        stream->protocol.sent() < shard_.newest().sequence)
      static_cast<void>(StepStream(*stream, 0));
}

void ReplicationStreams::SetCorked(bool corked) {
  for (const auto& stream : streams_) stream->stream->SetCorked(corked);
}

/// Pins records in memory that are neither sent to the replicas nor in a log on disk, up to
/// client-output-buffer-limit. The backlog is not enough, because one iteration may overflow it.
/// Replicas can normally wait for the next log write, but a cluster's in-sync replicas must be able
/// to take over if that write hangs.
void ReplicationStreams::HoldRecords() {
  uint64_t first = OpLog::kHoldNone;
  if (!shard_.durability().has_journal() || shard_.replica_acks().commit_index())
    for (const auto& stream : streams_)
      if (stream->protocol.state() >= PrimaryStream::State::kSnapshot)
        first = std::min(first, std::max(stream->protocol.sent(), Written()) + 1);
  shard_.log().HoldFrom(first, options_.snapshot_bytes_max);
}

/// Whether this node and the connecting replica would replicate from each other. Both would appear
/// healthy, but neither would accept writes.
bool ReplicationStreams::FormsCycle(const ReplicaStream& stream) const {
  if (stream.greeted || stream.protocol.state() == PrimaryStream::State::kGreeting) return false;
  const Hello& hello = stream.protocol.hello();
  return events_.follows && events_.follows(hello, {HostAt(stream), hello.port});
}

bool ReplicationStreams::StepStream(ReplicaStream& stream, int64_t until_us) {
  if (stream.lost.empty() && FormsCycle(stream)) {
    stream.Deny("the servers replicate from each other: one of the two must be the primary");
    return false;
  }
  const int64_t snapshot_until_us = std::min(until_us, clock_.MonotonicUs() + kSnapshotSliceUs);
  while (stream.lost.empty() && stream.stream->Unwritten() == 0) {
    const Result<void> filled = stream.protocol.Fill(stream.out, kSendBytes);
    if (!filled) {
      stream.Lose(filled.error().message);
      break;
    }
    if (!stream.greeted && stream.protocol.state() != PrimaryStream::State::kGreeting) {
      stream.greeted = true;
      DropOlderConnections(stream);
      RecordAcks();
      events_.acknowledged();
      const bool full = stream.protocol.full_sync();
      ++(full ? counters_.full : counters_.partial);
      const Hello& hello = stream.protocol.hello();
      if (full && !hello.empty && hello.last > 0) ++counters_.partial_refused;
      Log(LogLevel::kNotice, "Replica {} (serving at port {}) {}", stream.address,
          stream.protocol.hello().port,
          full ? "is starting a full sync"
               : fmt::format("is resuming after record {}", stream.protocol.hello().last));
    }
    // A snapshot step that ends in the middle of a block has no output yet.
    const bool in_snapshot = stream.protocol.state() == PrimaryStream::State::kSnapshot;
    if (stream.out.empty() && !in_snapshot) return false;
    if (!stream.out.empty()) {
      stream.sent_us = clock_.MonotonicUs();
      stream.sending_bytes = stream.out.capacity();
      if (!stream.stream->Send(stream.out)) return false;  // The socket's send buffer is full.
    }
    if (!stream.protocol.HasMore()) return false;
    if (clock_.MonotonicUs() >= (in_snapshot ? snapshot_until_us : until_us)) return true;
  }
  return false;
}

/// Closes the old connections of a replica that has reconnected, so that it is not counted twice. A
/// different replica at the same address is probably dead, but may just share a NAT gateway. It
/// stays connected, and is not counted until it sends data again.
void ReplicationStreams::DropOlderConnections(const ReplicaStream& stream) {
  if (InjectBug(Bug::kCountsReplicaTwice)) return;
  const Hello& hello = stream.protocol.hello();
  for (const auto& other : streams_) {
    if (other.get() == &stream || !other->greeted) continue;
    const Hello& older = other->protocol.hello();
    if (older.node == hello.node)
      other->Lose("it has connected again");
    else if (other->host == stream.host && older.port == hello.port)
      other->doubted_us = clock_.MonotonicUs();
  }
}

/// Allows other snapshots and dumps to start once no replica is receiving a snapshot.
void ReplicationStreams::RecordCapture() {
  const bool captures = std::any_of(streams_.begin(), streams_.end(), [](const auto& stream) {
    return stream->protocol.state() == PrimaryStream::State::kSnapshot;
  });
  if (!captures) EndCapture();
}

void ReplicationStreams::EndCapture() {
  if (std::exchange(captures_, false)) shard_.SetInterruptibleCapture(nullptr);
}

void ReplicationStreams::GiveUpSnapshots() {
  captures_ = false;
  for (const auto& stream : streams_) {
    if (stream->protocol.state() != PrimaryStream::State::kSnapshot) continue;
    stream->protocol.GiveUpSnapshot();
    stream->Lose("its snapshot was cancelled for another one");
  }
}

/// Whether the log is synced up to the record that was newest when the snapshot was requested.
bool ReplicationStreams::IsOnDisk() {
  GroupCommit* const log = persistence_ == nullptr ? nullptr : persistence_->log();
  if (log == nullptr) return true;
  if (!awaited_on_disk_) {
    awaited_on_disk_ = shard_.newest().sequence;
    log->NeedDisk(*awaited_on_disk_, SyncFor::kBackground);
  }
  if (log->Reached(AckLevel::kDisk) < *awaited_on_disk_) return false;
  awaited_on_disk_.reset();
  return true;
}

std::unique_ptr<SnapshotScan> ReplicationStreams::BeginSnapshot() {
  if (shard_.loading() || shard_.has_interruptible_capture()) return nullptr;
  if (persistence_ != nullptr && persistence_->captures()) return nullptr;
  if (awaits_disk_ && !IsOnDisk()) return nullptr;
  const RecordHeader newest = shard_.newest();
  // The snapshot header has no history id, because the replica assigns its own. It uses the newest
  // record's time, because this node may itself be a replica whose clock is ahead of its primary's.
  const TimeMs time = InjectBug(Bug::kLeavesOutDeadByOwnClock) ? shard_.now() : newest.time_ms;
  const SnapshotHeader header{HistoryId{}, newest.sequence, newest.epoch, time, offsets().At(time)};
  // Snapshots for replicas are uncompressed, because on a local network sending is cheaper.
  auto scan =
      std::make_unique<SnapshotScan>(shard_.keys(), header, SnapshotScan::Options{.zstd_level = 0});
  shard_.SetInterruptibleCapture([this] { GiveUpSnapshots(); });
  captures_ = true;
  return scan;
}

std::unique_ptr<WalTail> ReplicationStreams::OpenTail(uint64_t next) {
  GroupCommit* const log = persistence_ == nullptr ? nullptr : persistence_->log();
  if (log == nullptr || disk_ == nullptr || !log->writer().Find(next)) return nullptr;
  return std::make_unique<WalTail>(
      *disk_, log->writer().history(), next,
      [this](uint64_t sequence) -> std::optional<WalTail::SegmentFile> {
        GroupCommit* const now = persistence_->log();
        if (now == nullptr) return std::nullopt;
        return now->writer().Find(sequence);
      });
}

uint64_t ReplicationStreams::Written() const {
  const GroupCommit* const log = persistence_ == nullptr ? nullptr : persistence_->log();
  return log == nullptr ? 0 : log->Reached(AckLevel::kOs);
}

void ReplicationStreams::Housekeep() {
  const int64_t now_us = clock_.MonotonicUs();
  for (const auto& stream : streams_) {
    if ((now_us - stream->last_contact_us) / 1000 > options_.timeout_ms)
      stream->Lose("nothing was received from it for repl-timeout");
    if (stream->protocol.SnapshotBytes() > options_.snapshot_bytes_max)
      stream->Lose("it reads its snapshot too slowly (client-output-buffer-limit replica)");
    if (stream->protocol.state() == PrimaryStream::State::kGreeting) continue;
    if (persistence_ != nullptr)
      persistence_->last_backup().Merge(stream->protocol.ack().last_backup_ms);
    const bool is_idle = (now_us - stream->sent_us) / 1000 >= options_.heartbeat_ms;
    const int64_t max_us = holds_lease_ ? kClusterHeartbeatMaxUs : kHeartbeatMaxUs;
    if (!is_idle && now_us - stream->beat_us < max_us && !stream->protocol.HasNewOffset()) continue;
    if (stream->stream->Unwritten() > 0) continue;
    stream->protocol.AppendHeartbeat(stream->out);
    stream->beat_us = now_us;
    events_.wake();
  }
}

/// Once this node is demoted, acknowledgements from its replicas no longer confirm its earlier
/// writes. In a cluster only the primary has replicas, so they count even during a handover.
void ReplicationStreams::RecordAcks() {
  if (shard_.following() && !shard_.replica_acks().commit_index()) return;
  applied_.clear();
  for (const auto& stream : streams_)
    if (stream->Present() && !IsStandby(*stream))
      applied_.push_back(stream->protocol.ack().applied);
  shard_.replica_acks().Record(shard_.newest().epoch, applied_);
}

void ReplicationStreams::DropAll(std::string_view reason) {
  for (const auto& stream : streams_)
    Log(LogLevel::kNotice, "Closing the connection of replica {}: {}", stream->address, reason);
  streams_.clear();
  awaited_on_disk_.reset();
  EndCapture();
}

void ReplicationStreams::DropGreeted(std::string_view reason) {
  std::erase_if(streams_, [reason](const auto& stream) {
    if (stream->protocol.state() == PrimaryStream::State::kGreeting) return false;
    Log(LogLevel::kNotice, "Closing the connection of replica {}: {}", stream->address, reason);
    return true;
  });
  RecordCapture();
}

/// Records a takeover request. One that is superseded by a later request gets no answer.
Result<void> ReplicationStreams::RecordRequest(const Hello& asker) {
  const int64_t asked_us = asker.take_over.value_or(TakeOver{}).asked_us;
  if (asker.node == asker_ && asked_us < asked_us_)
    return Fail(Code::kLoading, "it has sent a newer request");
  asker_ = asker.node;
  asked_us_ = asked_us;
  return {};
}

void ReplicationStreams::AnswerTakeOverRequests(
    FunctionRef<Result<void>(const Hello& asker)> answer) {
  for (const auto& stream : streams_) {
    if (!stream->protocol.asks_to_take_over() || !stream->lost.empty()) continue;
    Result<void> answered = RecordRequest(stream->protocol.hello());
    if (answered) answered = answer(stream->protocol.hello());
    if (answered) answered = stream->protocol.TakeOver();
    if (answered) continue;
    const Error& error = answered.error();
    if (error.code == Code::kLoading)
      stream->Lose(error.message);
    else
      stream->Deny(error.message);
  }
}

void ReplicationStreams::SendPublished(const Publish& publish) {
  for (const auto& stream : streams_) stream->protocol.AppendPublished(stream->out, publish);
  if (!streams_.empty()) events_.wake();
}

void ReplicationStreams::ForEach(FunctionRef<void(const Replica& replica)> visit) const {
  ForEachConnection([visit](const Replica& replica) {
    if (replica.state != PrimaryStream::State::kGreeting) visit(replica);
  });
}

void ReplicationStreams::ForEachConnection(FunctionRef<void(const Replica& replica)> visit) const {
  const int64_t now_us = clock_.MonotonicUs();
  for (const auto& stream : streams_) {
    const Hello& hello = stream->protocol.hello();
    visit({stream->address, HostAt(*stream), hello.port, stream->protocol.state(),
           stream->protocol.ack(), (now_us - stream->last_contact_us) / 1000,
           (now_us - stream->began_us) / 1000, stream->client, stream->Present(), hello.member,
           hello.incarnation});
  }
}

size_t ReplicationStreams::BufferBytes() const {
  size_t bytes = shard_.log().held_bytes();
  for (const auto& stream : streams_) {
    bytes += stream->protocol.SnapshotBytes() + stream->out.capacity();
    if (stream->stream->Unwritten() > 0) bytes += stream->sending_bytes;
  }
  return bytes;
}

bool ReplicationStreams::IsStandby(const ReplicaStream& stream) const {
  return std::ranges::count(standbys_, stream.protocol.hello().member) > 0 &&
         !InjectBug(Bug::kCountsStandby);
}

size_t ReplicationStreams::CountAt(uint64_t sequence, bool on_disk, bool with_standbys) const {
  size_t count = 0;
  for (const auto& stream : streams_) {
    if (!stream->Present() || (!with_standbys && IsStandby(*stream))) continue;
    const Ack& ack = stream->protocol.ack();
    if ((on_disk ? ack.disk : ack.applied) >= sequence) ++count;
  }
  return count;
}

size_t ReplicationStreams::CountWithin(TimeMs lag_ms) const {
  const int64_t now_us = clock_.MonotonicUs();
  return static_cast<size_t>(
      std::count_if(streams_.begin(), streams_.end(), [&](const auto& stream) {
        return stream->protocol.state() == PrimaryStream::State::kRecords && !stream->doubted_us &&
               !IsStandby(*stream) && (now_us - stream->last_contact_us) / 1000 <= lag_ms;
      }));
}

}  // namespace cloakroom
