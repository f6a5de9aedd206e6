#include "store/replication/protocol/primary_stream.h"

#include <utility>

#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

// The maximum size of a message from a replica.
constexpr uint64_t kReplicaMessageBytesMax = uint64_t{64} << 10;
constexpr size_t kSnapshotUnits = 64;  // units of work per step of a snapshot

}  // namespace

PrimaryStream::PrimaryStream(StreamSource& source, std::string node)
    : source_(source), node_(std::move(node)), reader_(kReplicaMessageBytesMax) {}

Result<void> PrimaryStream::Receive(std::string_view bytes) {
  reader_.Append(bytes);
  while (true) {
    TRY(const std::optional<Message> message, reader_.Next());
    if (!message) return {};
    if (state_ == State::kGreeting && !asks_to_take_over()) {
      if (message->kind == MessageKind::kTakeOver) {
        TRY(hello_, DecodeTakeOver(message->payload));
        continue;
      }
      if (message->kind != MessageKind::kHello)
        return Fail(Code::kDamaged, "a greeting was expected");
      TRY(hello_, DecodeHello(message->payload));
      TRY_VOID(Greet());
    } else if (message->kind == MessageKind::kAck) {
      TRY(ack_, DecodeAck(message->payload));
    }
    // Ignore unknown messages, which a newer build may send.
  }
}

Result<void> PrimaryStream::TakeOver() {
  AppendMessage(greeting_, MessageKind::kTakesOver, {});
  return Greet();
}

Result<void> PrimaryStream::Greet() {
  if (hello_.version < kProtocolOldest)
    return Fail(Code::kUnavailable,
                "this primary speaks the replication protocol from version {} on", kProtocolOldest);
  if (hello_.node == node_)
    return Fail(Code::kUnavailable, "a server cannot replicate from itself");
  const uint64_t last = source_.log().last();
  const std::optional<uint64_t> common =
      hello_.empty ? std::nullopt : source_.lineage().CommonWith(hello_.lineage, last, hello_.last);
  // A replica whose records have diverged from the primary's needs a full resync.
  const bool follows = common && (*common == hello_.last || InjectBug(Bug::kIgnoresEpoch));
  const bool there =
      follows && (hello_.last + 1 >= source_.log().first() ||
                  source_.OpenTail(hello_.last + 1) != nullptr || InjectBug(Bug::kIgnoresOverrun));
  if (!there) {
    full_sync_ = true;
    state_ = State::kWaiting;
    return {};
  }
  next_ = hello_.last + 1;
  ack_.applied = hello_.last - hello_.held_back;
  AppendWelcome(greeting_, MessageKind::kContinue,
                {kProtocolVersion, node_, source_.lineage(), hello_.last, last});
  state_ = State::kRecords;
  return {};
}

Result<void> PrimaryStream::Fill(std::string& out, size_t bytes_max) {
  if (read_error_) return tl::unexpected(*read_error_);
  const bool welcomes = state_ == State::kRecords && !greeting_.empty();
  out.append(std::exchange(greeting_, {}));
  if (welcomes) AppendHeartbeat(out);
  if (state_ == State::kWaiting) {
    scan_ = source_.BeginSnapshot();
    if (scan_ == nullptr) return {};
    const uint64_t last = source_.log().last();
    AppendWelcome(out, MessageKind::kFullSync,
                  {kProtocolVersion, node_, source_.lineage(), last, last});
    AppendHeartbeat(out);
    next_ = last + 1;
    state_ = State::kSnapshot;
  }
  if (state_ == State::kSnapshot) FillSnapshot(out, bytes_max);
  return state_ == State::kRecords ? FillRecords(out, bytes_max) : Result<void>();
}

void PrimaryStream::FillSnapshot(std::string& out, size_t bytes_max) {
  if (scan_ == nullptr || out.size() >= bytes_max) return;
  const bool all = scan_->Step(kSnapshotUnits);
  if (const std::string bytes = scan_->Take(); !bytes.empty())
    AppendMessage(out, MessageKind::kSnapshot, bytes);
  if (!all) return;
  scan_.reset();
  state_ = State::kRecords;
}

Result<void> PrimaryStream::FillRecords(std::string& out, size_t bytes_max) {
  out.append(std::exchange(read_, {}));
  if (reading_ || out.size() >= bytes_max || next_ > source_.log().last()) return {};
  const auto take = [&](const RecordHeader& header, std::string_view ops) {
    AppendRecord(out, header, ops);
    next_ = header.sequence + 1;
    return out.size() < bytes_max;
  };
  if (!source_.log().ReadSome(next_, take)) return ReadDisk();
  tail_.reset();
  return {};
}

Result<void> PrimaryStream::ReadDisk() {
  if (tail_ == nullptr) tail_ = source_.OpenTail(next_);
  if (tail_ == nullptr)
    return Fail(Code::kOutOfRange, "record {} is neither in memory nor in a log on disk", next_);
  if (source_.Written() < next_) return {};
  reading_ = true;
  tail_->Read(
      source_.Written(),
      [this](const RecordHeader& header, std::string_view ops) {
        if (!InjectBug(Bug::kSkipsRecord)) AppendRecord(read_, header, ops);
        next_ = header.sequence + 1;
      },
      [this](const Result<void>& result) {
        reading_ = false;
        if (!result) read_error_ = result.error();
        source_.Wake();
      });
  return {};
}

bool PrimaryStream::HasMore() const {
  if (!greeting_.empty() || !read_.empty() || read_error_ || scan_ != nullptr) return true;
  return state_ == State::kRecords && !reading_ && next_ <= source_.log().last();
}

void PrimaryStream::AppendHeartbeat(std::string& out) {
  const WallOffsets& offsets = source_.offsets();
  Heartbeat heartbeat{source_.log().last(), source_.now(), source_.behind_ms(),
                      offsets.After(offsets_sent_), source_.last_backup_ms()};
  if (const std::optional<bool> holds_lease = source_.HoldsLease())
    heartbeat.echo_us = *holds_lease ? ack_.sent_us : 0;
  if (source_.lost_ms() != heartbeat.behind_ms) AppendLost(out, source_.lost_ms());
  cloakroom::AppendHeartbeat(out, heartbeat);
  offsets_sent_ = offsets.newest_since();
}

void PrimaryStream::AppendPublished(std::string& out, const Publish& publish) const {
  if (state_ == State::kRecords) AppendPublish(out, publish);
}

}  // namespace cloakroom
