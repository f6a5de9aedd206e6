#include "store/replication/protocol/replica_session.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "store/base/format.h"
#include "store/base/inject_bug.h"
#include "store/base/text/shown_text.h"

namespace cloakroom {
namespace {

constexpr uint64_t kPrimaryMessageBytesMax =
    uint64_t{1}  // The message limit is generous, because a huge
                 // transaction is sent as a single record.
    << 40;
constexpr size_t kLineBytesMax = 4096;

void AppendRequest(std::string& out, std::initializer_list<std::string_view> strings) {
  AppendFormat(out, "*{}\r\n", strings.size());
  for (const std::string_view text : strings) AppendFormat(out, "${}\r\n{}\r\n", text.size(), text);
}

void AppendCommand(std::string& out) {
  AppendRequest(out, {"REPLICATE", std::to_string(kProtocolVersion)});
}

}  // namespace

ReplicaSession::ReplicaSession(ReplicaTarget& target, const Options& options, std::string& out)
    : target_(target),
      state_(options.password.empty() ? State::kCommand : State::kAuth),
      reader_(kPrimaryMessageBytesMax) {
  if (state_ == State::kCommand)
    AppendCommand(out);
  else if (options.user.empty())
    AppendRequest(out, {"AUTH", options.password});
  else
    AppendRequest(out, {"AUTH", options.user, options.password});
}

void ReplicaSession::Receive(std::string_view bytes) {
  if (state_ == State::kAuth || state_ == State::kCommand)
    lines_ += bytes;
  else
    reader_.Append(bytes);
}

Result<bool> ReplicaSession::Step(size_t bytes, std::string& out) {
  while (state_ == State::kAuth || state_ == State::kCommand) {
    TRY(const bool read, ReadLine(out));
    if (!read) return false;
  }
  for (size_t done = 0; done < bytes;) {
    TRY(const std::optional<Message> message, reader_.Next());
    if (!message) return false;
    done += kMessageHeadBytes + message->payload.size();
    TRY_VOID(Take(*message));
  }
  return reader_.buffered_bytes() >= kMessageHeadBytes;
}

Result<bool> ReplicaSession::ReadLine(std::string& out) {
  const size_t end = lines_.find("\r\n");
  if (end == lines_.npos) {
    if (lines_.size() > kLineBytesMax) return Fail(Code::kDamaged, "the peer does not speak RESP");
    return false;
  }
  const std::string line = lines_.substr(0, end);
  lines_.erase(0, end + 2);
  if (!line.starts_with('+')) {
    is_redis_ = state_ == State::kCommand && line.starts_with("-ERR unknown command");
    // The authentication error uses Redis's wording, because operators search logs for it.
    const char* const step = state_ == State::kAuth ? "Unable to AUTH to MASTER: " : "";
    return Fail(Code::kUnavailable, "{}{}", step, RedactedReply(line));
  }
  if (state_ == State::kAuth) {
    state_ = State::kCommand;
    AppendCommand(out);
    return true;
  }
  state_ = State::kWelcome;
  const Hello greeting = target_.Greeting();
  asked_to_take_over_ = greeting.take_over.has_value();
  AppendHello(out, greeting);
  reader_.Append(std::exchange(lines_, {}));
  return true;
}

Result<void> ReplicaSession::Take(const Message& message) {
  switch (message.kind) {
    case MessageKind::kContinue:
    case MessageKind::kFullSync:
      return TakeWelcome(message);
    case MessageKind::kSnapshot:
      return TakeSnapshot(message.payload);
    case MessageKind::kRecord:
      return TakeRecord(message.payload);
    case MessageKind::kHeartbeat: {
      TRY(const Heartbeat heartbeat, DecodeHeartbeat(message.payload));
      primary_newest_ = std::max(primary_newest_, heartbeat.newest);
      behind_ms_ = heartbeat.behind_ms;
      lost_ms_ = std::exchange(next_lost_ms_, std::nullopt).value_or(heartbeat.behind_ms);
      // A primary without its lease may have been replaced by one with newer records.
      if (state_ == State::kRecords && heartbeat.newest <= target_.newest().sequence &&
          heartbeat.echo_us != 0)
        complete_ms_ = heartbeat.now_ms;
      TakeEcho(heartbeat);
      target_.OnLastBackup(heartbeat.last_backup_ms);
      if (state_ >= State::kSnapshot) target_.OnPrimaryTime(heartbeat.now_ms, heartbeat.offsets);
      return {};
    }
    case MessageKind::kLost: {
      TRY(next_lost_ms_, DecodeLost(message.payload));
      return {};
    }
    case MessageKind::kPublish: {
      TRY(const Publish publish, DecodePublish(message.payload));
      target_.Published(publish);
      return {};
    }
    case MessageKind::kTakesOver:
      if (!std::exchange(asked_to_take_over_, false))
        return Fail(Code::kDamaged, "unexpected reply to a failover that was not requested");
      target_.TakenOver();
      return {};
    case MessageKind::kDenied:
      denied_ = true;
      return Fail(Code::kUnavailable, "{}", message.payload);
    default:
      return {};  // Ignore unknown messages, which a newer build may send.
  }
}

Result<void> ReplicaSession::TakeWelcome(const Message& message) {
  if (state_ != State::kWelcome) return Fail(Code::kDamaged, "a second welcome");
  if (asked_to_take_over_)
    return Fail(Code::kDamaged, "unexpected welcome from the failover target");
  TRY(welcome_, DecodeWelcome(message.payload));
  if (welcome_.version < kProtocolOldest)
    return Fail(Code::kUnavailable,
                "the primary speaks version {} of the protocol, this replica {}", welcome_.version,
                kProtocolVersion);
  primary_newest_ = welcome_.newest;
  if (message.kind == MessageKind::kContinue) {
    if (welcome_.last != target_.newest().sequence)
      return Fail(Code::kDamaged, "the primary continues after record {}, we have {}",
                  welcome_.last, target_.newest().sequence);
    state_ = State::kRecords;
    return target_.Continue(welcome_);
  }
  TRY(Keyspace* const keys, target_.BeginFullSync(welcome_));
  snapshot_ = std::make_unique<SnapshotStream>(*keys);
  state_ = State::kSnapshot;
  return {};
}

void ReplicaSession::TakeEcho(const Heartbeat& heartbeat) {
  if (!heartbeat.echo_us) return confirmed_us_.reset();
  ConfirmEcho();
  // Keep a waiting echo, or a replica that always lags a little would never confirm one.
  if (echo_us_ != 0) return;
  echo_us_ = *heartbeat.echo_us;
  echo_record_ = heartbeat.newest;
  ConfirmEcho();
}

void ReplicaSession::ConfirmEcho() {
  if (echo_us_ != 0 && state_ == State::kRecords && target_.newest().sequence >= echo_record_)
    confirmed_us_ = std::exchange(echo_us_, 0);
}

Result<void> ReplicaSession::TakeSnapshot(std::string_view bytes) {
  if (state_ != State::kSnapshot) return Fail(Code::kDamaged, "a snapshot that was not announced");
  const bool had_header = snapshot_->header().has_value();
  TRY(const bool all, snapshot_->Feed(bytes));
  if (!had_header && snapshot_->header()) target_.OnPrimarySnapshot(snapshot_->header()->time_ms);
  if (!all) return {};
  if (snapshot_->header()->sequence != welcome_.last)
    return Fail(Code::kDamaged, "the snapshot is of record {}, {} was announced",
                snapshot_->header()->sequence, welcome_.last);
  state_ = State::kRecords;
  const std::unique_ptr<SnapshotStream> snapshot = std::move(snapshot_);
  return target_.EndFullSync(welcome_, *snapshot->header(), snapshot->entries());
}

/// Invariant: sequence numbers have no gaps or repeats, and epochs and timestamps never decrease.
/// Why: a replica must apply exactly what the primary executed, and a former primary must not undo
/// its successor's writes.
Result<void> ReplicaSession::TakeRecord(std::string_view payload) {
  if (state_ != State::kRecords) return Fail(Code::kDamaged, "a record before the snapshot's end");
  TRY(const Record record, DecodeRecord(payload));
  const RecordHeader& header = record.header;
  const RecordHeader newest = target_.newest();
  if (header.sequence != newest.sequence + 1)
    return Fail(Code::kDamaged, "record {} follows {}", header.sequence, newest.sequence);
  if (header.epoch < newest.epoch && !InjectBug(Bug::kIgnoresEpoch))
    return Fail(Code::kDamaged, "record {} is of epoch {}, we are in {}: an old primary",
                header.sequence, header.epoch, newest.epoch);
  if (header.time_ms < newest.time_ms)
    return Fail(Code::kDamaged, "record {} is older than the one before", header.sequence);
  primary_newest_ = std::max(primary_newest_, header.sequence);
  behind_ms_ = 0;
  return target_.Apply(header, record.ops);
}

}  // namespace cloakroom
