#include "store/replication/replication_feeds.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "store/base/inject_bug.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr size_t kSendBytes = size_t{128} << 10;  // of one write to a replica
// The time per iteration spent on a replica's snapshot, during which clients wait. The replica
// needs longer than this to load the output, so a longer slice would not help.
constexpr int64_t kSnapshotSliceUs = 100;
// A replica sends something at least once a second. After a longer silence than this it may be
// gone, along with the records that it had not synced.
constexpr int64_t kFeedPresentUs = 3'000'000;
constexpr int64_t kUnderWayUs = 1'000'000;      // what a dead process has sent may still arrive
constexpr int64_t kHeartbeatMaxUs = 1'000'000;  // even if records are sent all the time

/// "127.0.0.1" of "127.0.0.1:50412", "::1" of "[::1]:50412".
std::string HostOf(const std::string& address) {
  std::string host = address.substr(0, address.rfind(':'));
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  return host;
}

}  // namespace

/// One replica's connection.
class ReplicationFeeds::Feed final : public StreamEvents {
 public:
  Feed(ReplicationFeeds& owner, StreamPtr its_stream, std::string_view received, uint64_t id)
      : stream(std::move(its_stream)),
        feed(owner, owner.node_),
        client_id(id),
        owner_(owner),
        began_us(owner.clock_.MonotonicUs()),
        heard_us(began_us),
        sent_us(heard_us) {
    stream->SetEvents(this);
    address = stream->info().peer;
    host = HostOf(address);
    out = "+OK\r\n";
    Take(received);
    stream->StartReading();
  }

  // StreamEvents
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

  /// Whether the replica is connected and has the records that it has acknowledged. Before it is
  /// greeted, an older connection of the same replica still counts.
  [[nodiscard]] bool Present() const {
    return greeted && feed.state() == PrimaryFeed::State::kRecords && lost.empty() && !doubted_us &&
           owner_.clock_.MonotonicUs() - heard_us <= kFeedPresentUs;
  }

  StreamPtr stream;
  PrimaryFeed feed;
  const uint64_t client_id;
  std::string address;
  std::string host;
  std::string out;
  size_t sending_bytes = 0;  // memory of the last write, until all of it has left
  std::string lost;          // why it ended; empty: it has not
  bool greeted = false;

 private:
  void Take(std::string_view bytes) {
    const bool was_present = Present();
    heard_us = owner_.clock_.MonotonicUs();
    if (doubted_us && heard_us - *doubted_us > kUnderWayUs) doubted_us.reset();
    const Ack before = feed.ack();
    const Result<void> taken = feed.Receive(bytes);
    if (!taken) return Deny(taken.error().message);
    if (feed.ack().applied != before.applied || feed.ack().disk != before.disk || !was_present) {
      owner_.NoteAcks();
      owner_.events_.acknowledged();
    }
    owner_.events_.wake();
  }

  ReplicationFeeds& owner_;
  std::array<char, 4096> space_{};

 public:
  const int64_t began_us;
  int64_t heard_us;
  int64_t sent_us;
  int64_t beat_us = 0;                // the last heartbeat
  std::optional<int64_t> doubted_us;  // since when another process serves at its address
};

/// The host at which the replica serves clients.
const std::string& ReplicationFeeds::HostAt(const Feed& feed) {
  const std::string& told = feed.feed.hello().host;
  return told.empty() ? feed.host : told;
}

ReplicationFeeds::ReplicationFeeds(Clock& clock, Disk* disk, Shard& shard, Persistence* persistence,
                                   const Lineage& lineage, const std::string& node, Events events)
    : clock_(clock),
      disk_(disk),
      shard_(shard),
      persistence_(persistence),
      lineage_(lineage),
      node_(node),
      events_(std::move(events)) {}
ReplicationFeeds::~ReplicationFeeds() { EndCapture(); }

void ReplicationFeeds::Adopt(StreamPtr stream, std::string_view received, uint64_t client_id) {
  feeds_.push_back(std::make_unique<Feed>(*this, std::move(stream), received, client_id));
  Log(LogLevel::kNotice, "Replica {} requests replication", feeds_.back()->address);
}

void ReplicationFeeds::Drop(uint64_t client_id, std::string_view reason) {
  for (const auto& feed : feeds_)
    if (feed->client_id == client_id) feed->Lose(reason);
}

bool ReplicationFeeds::Step(int64_t slice_us) {
  if (feeds_.empty()) {
    HoldRecords();
    return false;
  }
  const int64_t until_us = clock_.MonotonicUs() + slice_us;
  bool more = false;
  for (const auto& feed : feeds_)
    if (StepFeed(*feed, until_us)) more = true;
  const size_t gone = std::erase_if(feeds_, [](const auto& feed) {
    if (feed->lost.empty()) return false;
    Log(LogLevel::kWarning, "Replica {} disconnected: {}", feed->address, feed->lost);
    return true;
  });
  if (gone > 0) awaited_on_disk_.reset();  // the waiting replica may be gone
  NoteCapture();
  HoldRecords();
  return more;
}

void ReplicationFeeds::SendRecords() {
  for (const auto& feed : feeds_)
    if (feed->greeted && feed->feed.state() == PrimaryFeed::State::kRecords &&
        feed->feed.sent() < shard_.newest().sequence)
      static_cast<void>(StepFeed(*feed, 0));
}

/// Keeps records in memory that replicas have not been sent yet, and that no log on disk has. The
/// backlog is not enough, because one iteration may write more than it holds.
/// client-output-buffer-limit limits that memory. Replicas can wait for the log's next write,
/// except in-sync replicas of a cluster: they must take over if that write hangs.
void ReplicationFeeds::HoldRecords() {
  uint64_t first = OpLog::kHoldNone;
  if (!shard_.durability().has_journal() || shard_.replica_acks().commit_index())
    for (const auto& feed : feeds_)
      if (feed->feed.state() >= PrimaryFeed::State::kSnapshot)
        first = std::min(first, std::max(feed->feed.sent(), Written()) + 1);
  shard_.log().HoldFrom(first, options_.snapshot_bytes_max);
}

/// Whether this node follows the replica itself. Both would seem to be healthy, but no node would
/// accept writes.
bool ReplicationFeeds::FormsCycle(const Feed& feed) const {
  if (feed.greeted || feed.feed.state() == PrimaryFeed::State::kGreeting) return false;
  const Hello& hello = feed.feed.hello();
  return events_.follows && events_.follows(hello, {HostAt(feed), hello.port});
}

bool ReplicationFeeds::StepFeed(Feed& feed, int64_t until_us) {
  if (feed.lost.empty() && FormsCycle(feed)) {
    feed.Deny("the servers replicate from each other: one of the two must be the primary");
    return false;
  }
  const int64_t snapshot_until_us = std::min(until_us, clock_.MonotonicUs() + kSnapshotSliceUs);
  while (feed.lost.empty() && feed.stream->Unwritten() == 0) {
    const Result<void> filled = feed.feed.Fill(feed.out, kSendBytes);
    if (!filled) {
      feed.Lose(filled.error().message);
      break;
    }
    if (!feed.greeted && feed.feed.state() != PrimaryFeed::State::kGreeting) {
      feed.greeted = true;
      DropOlderConnections(feed);
      NoteAcks();
      events_.acknowledged();
      const bool full = feed.feed.full_sync();
      ++(full ? counters_.full : counters_.partial);
      const Hello& hello = feed.feed.hello();
      if (full && !hello.empty && hello.last > 0) ++counters_.partial_refused;
      Log(LogLevel::kNotice, "Replica {} (serving at port {}) {}", feed.address,
          feed.feed.hello().port,
          full ? "gets a snapshot"
               : fmt::format("continues after record {}", feed.feed.hello().last));
    }
    // A step of a snapshot may end within a block. Then there is nothing to send yet.
    const bool in_snapshot = feed.feed.state() == PrimaryFeed::State::kSnapshot;
    if (feed.out.empty() && !in_snapshot) return false;
    if (!feed.out.empty()) {
      feed.sent_us = clock_.MonotonicUs();
      feed.sending_bytes = feed.out.capacity();
      if (!feed.stream->Send(feed.out)) return false;  // the kernel takes no more now
    }
    if (!feed.feed.HasMore()) return false;
    if (clock_.MonotonicUs() >= (in_snapshot ? snapshot_until_us : until_us)) return true;
  }
  return false;
}

/// Ends older connections of a replica that has just connected again, because it must not count
/// twice. If another process serves at the address of an older replica, the older one is most
/// likely dead. But behind a gateway, several replicas may have one address. So the older one does
/// not count until it sends something again.
void ReplicationFeeds::DropOlderConnections(const Feed& feed) {
  if (InjectBug(Bug::kCountsReplicaTwice)) return;
  const Hello& hello = feed.feed.hello();
  for (const auto& other : feeds_) {
    if (other.get() == &feed || !other->greeted) continue;
    const Hello& older = other->feed.hello();
    if (older.node == hello.node)
      other->Lose("it has connected again");
    else if (other->host == feed.host && older.port == hello.port)
      other->doubted_us = clock_.MonotonicUs();
  }
}

/// Allows other captures of the keyspace once no replica needs a snapshot any more.
void ReplicationFeeds::NoteCapture() {
  const bool captures = std::any_of(feeds_.begin(), feeds_.end(), [](const auto& feed) {
    return feed->feed.state() == PrimaryFeed::State::kSnapshot;
  });
  if (!captures) EndCapture();
}

void ReplicationFeeds::EndCapture() {
  if (std::exchange(captures_, false)) shard_.SetInterruptibleCapture(nullptr);
}

void ReplicationFeeds::GiveUpSnapshots() {
  captures_ = false;
  for (const auto& feed : feeds_) {
    if (feed->feed.state() != PrimaryFeed::State::kSnapshot) continue;
    feed->feed.GiveUpSnapshot();
    feed->Lose("its snapshot was cancelled for another one");
  }
}

/// Whether this node's log is on disk as far as it was when the snapshot was first asked for.
bool ReplicationFeeds::IsOnDisk() {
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

std::unique_ptr<SnapshotScan> ReplicationFeeds::BeginSnapshot() {
  if (shard_.loading() || shard_.has_interruptible_capture()) return nullptr;
  if (persistence_ != nullptr && persistence_->captures()) return nullptr;
  if (awaits_disk_ && !IsOnDisk()) return nullptr;
  const RecordHeader newest = shard_.newest();
  // The header has no history id, because the replica's files get one of their own. Its time is
  // that of the newest record. If this node is a replica itself, its own clock may be ahead of its
  // primary's.
  const TimeMs time = InjectBug(Bug::kLeavesOutDeadByOwnClock) ? shard_.now() : newest.time_ms;
  const SnapshotHeader header{HistoryId{}, newest.sequence, newest.epoch, time, offsets().At(time)};
  // The snapshot is not compressed. The replica is near, and compressing costs more than sending.
  auto scan =
      std::make_unique<SnapshotScan>(shard_.keys(), header, SnapshotScan::Options{.zstd_level = 0});
  shard_.SetInterruptibleCapture([this] { GiveUpSnapshots(); });
  captures_ = true;
  return scan;
}

std::unique_ptr<WalTail> ReplicationFeeds::OpenTail(uint64_t next) {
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

uint64_t ReplicationFeeds::Written() const {
  const GroupCommit* const log = persistence_ == nullptr ? nullptr : persistence_->log();
  return log == nullptr ? 0 : log->Reached(AckLevel::kOs);
}

void ReplicationFeeds::Housekeep() {
  const int64_t now_us = clock_.MonotonicUs();
  for (const auto& feed : feeds_) {
    if ((now_us - feed->heard_us) / 1000 > options_.timeout_ms)
      feed->Lose("nothing was received from it for repl-timeout");
    if (feed->feed.SnapshotBytes() > options_.snapshot_bytes_max)
      feed->Lose("it reads its snapshot too slowly (client-output-buffer-limit replica)");
    if (feed->feed.state() == PrimaryFeed::State::kGreeting) continue;
    if (persistence_ != nullptr) persistence_->last_backup().Merge(feed->feed.ack().last_backup_ms);
    const bool silent = (now_us - feed->sent_us) / 1000 >= options_.heartbeat_ms;
    if (!silent && now_us - feed->beat_us < kHeartbeatMaxUs && !feed->feed.HasNewOffset()) continue;
    if (feed->stream->Unwritten() > 0) continue;
    feed->feed.AppendHeartbeat(feed->out);
    feed->beat_us = now_us;
    events_.wake();
  }
}

/// While this node is a replica itself, acknowledgements of its own replicas do not count for what
/// it promised as a primary. In a cluster only a primary has replicas, also while it hands over.
void ReplicationFeeds::NoteAcks() {
  if (shard_.following() && !shard_.replica_acks().commit_index()) return;
  applied_.clear();
  for (const auto& feed : feeds_)
    if (feed->Present()) applied_.push_back(feed->feed.ack().applied);
  shard_.replica_acks().Note(shard_.newest().epoch, applied_);
}

void ReplicationFeeds::DropAll(std::string_view reason) {
  for (const auto& feed : feeds_)
    Log(LogLevel::kNotice, "Closing the connection of replica {}: {}", feed->address, reason);
  feeds_.clear();
  awaited_on_disk_.reset();
  EndCapture();
}

void ReplicationFeeds::DropGreeted(std::string_view reason) {
  std::erase_if(feeds_, [reason](const auto& feed) {
    if (feed->feed.state() == PrimaryFeed::State::kGreeting) return false;
    Log(LogLevel::kNotice, "Closing the connection of replica {}: {}", feed->address, reason);
    return true;
  });
  NoteCapture();
}

/// Records a takeover request. One that is superseded by a later request gets no answer.
Result<void> ReplicationFeeds::NoteRequest(const Hello& asker) {
  const int64_t asked_us = asker.take_over.value_or(TakeOver{}).asked_us;
  if (asker.node == asker_ && asked_us < asked_us_)
    return Fail(Code::kLoading, "it has sent a newer request");
  asker_ = asker.node;
  asked_us_ = asked_us;
  return {};
}

void ReplicationFeeds::AnswerTakeOverRequests(
    FunctionRef<Result<void>(const Hello& asker)> answer) {
  for (const auto& feed : feeds_) {
    if (!feed->feed.asks_to_take_over() || !feed->lost.empty()) continue;
    Result<void> answered = NoteRequest(feed->feed.hello());
    if (answered) answered = answer(feed->feed.hello());
    if (answered) answered = feed->feed.TakeOver();
    if (answered) continue;
    const Error& error = answered.error();
    if (error.code == Code::kLoading)
      feed->Lose(error.message);
    else
      feed->Deny(error.message);
  }
}

void ReplicationFeeds::SendPublished(const Publish& publish) {
  for (const auto& feed : feeds_) feed->feed.AppendPublished(feed->out, publish);
  if (!feeds_.empty()) events_.wake();
}

void ReplicationFeeds::ForEach(FunctionRef<void(const Replica& replica)> visit) const {
  const int64_t now_us = clock_.MonotonicUs();
  for (const auto& feed : feeds_) {
    if (feed->feed.state() == PrimaryFeed::State::kGreeting) continue;
    const Hello& hello = feed->feed.hello();
    visit({feed->address, HostAt(*feed), hello.port, feed->feed.state(), feed->feed.ack(),
           (now_us - feed->heard_us) / 1000, (now_us - feed->began_us) / 1000, feed->client_id,
           hello.version, feed->Present(), hello.member, hello.incarnation});
  }
}

size_t ReplicationFeeds::BufferBytes() const {
  size_t bytes = shard_.log().held_bytes();
  for (const auto& feed : feeds_) {
    bytes += feed->feed.SnapshotBytes() + feed->out.capacity();
    if (feed->stream->Unwritten() > 0) bytes += feed->sending_bytes;
  }
  return bytes;
}

size_t ReplicationFeeds::CountAt(uint64_t sequence, bool on_disk) const {
  size_t count = 0;
  for (const auto& feed : feeds_) {
    if (!feed->Present()) continue;
    const Ack& ack = feed->feed.ack();
    if ((on_disk ? ack.disk : ack.applied) >= sequence) ++count;
  }
  return count;
}

size_t ReplicationFeeds::CountWithin(TimeMs lag_ms) const {
  const int64_t now_us = clock_.MonotonicUs();
  return static_cast<size_t>(std::count_if(feeds_.begin(), feeds_.end(), [&](const auto& feed) {
    return feed->feed.state() == PrimaryFeed::State::kRecords && !feed->doubted_us &&
           (now_us - feed->heard_us) / 1000 <= lag_ms;
  }));
}

}  // namespace cloakroom
