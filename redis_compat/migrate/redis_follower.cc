#include "redis_compat/migrate/redis_follower.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "redis_compat/resp/command_text.h"
#include "store/base/check.h"
#include "store/base/log.h"
#include "store/base/number.h"
#include "store/base/text/shown_text.h"

namespace cloakroom {
namespace {

constexpr size_t kIdBytes = 40;
constexpr size_t kAnswerBytesMax = 8192;
constexpr size_t kDumpBytes = size_t{64} << 10;  // bytes of an RDB dump processed per time slice
constexpr TimeMs kAckIntervalMs = 100;           // minimum interval between unsolicited ACKs
// Maximum number of full syncs after a corrupt dump or stream. Repeated corruption is not
// transient.
constexpr uint32_t kDamagesMax = 2;
// Valkey chooses the RDB format by the version that its replica announces. Without a version, it
// uses a format without hash field TTLs, and fails if any field has one.
constexpr std::string_view kValkeyVersion = "9.0.0";
constexpr std::string_view kWithoutPsync =
    ". Live migration needs PSYNC, which hosted services often forbid. Without it, stop all writes "
    "and run cloakroom-cli copy-in --scan, or export an RDB file and start with --import-rdb FILE";

bool StartsWithAny(std::string_view line, std::initializer_list<std::string_view> starts) {
  return std::any_of(starts.begin(), starts.end(),
                     [line](std::string_view start) { return line.starts_with(start); });
}

}  // namespace

RedisFollower::RedisFollower(Options options, MigrationTarget& target)
    : options_(std::move(options)), target_(target), stream_(target, [this] { SendAck(); }) {}

RedisFollower::~RedisFollower() { Disconnected(); }

void RedisFollower::SetAuth(std::string user, std::string password) {
  options_.user = std::move(user);
  options_.password = std::move(password);
}

void RedisFollower::SendAck() {
  acked_offset_ = stream_.applied();
  AppendCommand(output_, {"REPLCONF", "ACK", std::to_string(acked_offset_)});
}

void RedisFollower::Connected(TimeMs now) {
  CHECK(state_ == State::kDown);
  state_ = State::kHandshake;
  output_.clear();
  last_contact_ms_ = acked_ms_ = now;
  expected_ = {Answer::kPong};
  AppendCommand(output_, {"PING"});
}

void RedisFollower::Disconnected() {
  if (std::exchange(payload_, nullptr) != nullptr)
    target_.AbortFullSync(/*retries=*/state_ != State::kStopped);
  output_.clear();
  if (state_ != State::kStopped) state_ = State::kDown;
}

/// Handles an error in the dump or the stream. Stops permanently if a retry cannot help.
tl::unexpected<Error> RedisFollower::Failed(Error error) {
  if (state_ != State::kDump && state_ != State::kStream) return tl::unexpected(std::move(error));
  // After a partial dump or a damaged stream, only a full sync helps.
  if (state_ == State::kDump || error.code == Code::kInvalid) id_.clear();
  const bool repeats = error.code == Code::kInvalid && ++damages_ > kDamagesMax;
  if (repeats) error.message += "; further full syncs have not helped";
  if (error.code != Code::kInvalid || repeats) {
    state_ = State::kStopped;
    stop_reason_ = error.message;
  }
  return tl::unexpected(std::move(error));
}

Result<size_t> RedisFollower::Feed(std::string_view input, TimeMs now, bool& starved) {
  starved = input.empty();
  if (starved) return 0;
  switch (state_) {
    case State::kHandshake:
    case State::kWaiting:
      return FeedLine(input, starved);
    case State::kDump:
      return FeedDump(input.substr(0, kDumpBytes), now);
    case State::kStream: {
      Result<size_t> used = stream_.Feed(input, starved);
      if (used) return used;
      Error error = std::move(used).error();
      if (error.code == Code::kInvalid)
        error.message = fmt::format("byte {} of the stream: {}", stream_.position(), error.message);
      return Failed(std::move(error));
    }
    case State::kDown:
    case State::kStopped:
      break;
  }
  return input.size();
}

Result<size_t> RedisFollower::FeedLine(std::string_view input, bool& starved) {
  const size_t end = input.find('\n');
  if (end == std::string_view::npos) {
    if (input.size() > kAnswerBytesMax)
      return Fail(Code::kInvalid, "the primary answers with a line of more than {} bytes",
                  kAnswerBytesMax);
    starved = true;
    return 0;
  }
  std::string_view line = input.substr(0, end);
  if (line.ends_with('\r')) line.remove_suffix(1);
  // Do not load the dump until the local data that it replaces has been saved.
  if (state_ == State::kWaiting && line.starts_with('$') && new_id_ != id_) {
    TRY(const bool released, target_.Release());
    if (!released) return 0;
  }
  // While the primary prepares the dump, it sends empty lines to show that it is alive.
  if (!line.empty()) TRY_VOID(state_ == State::kWaiting ? TakeFrame(line) : TakeAnswer(line));
  return end + 1;
}

Result<void> RedisFollower::TakeAnswer(std::string_view line) {
  if (expected_.empty())
    return Fail(Code::kInvalid, "the primary sent an unexpected reply: {}", line);
  const Answer answer = expected_.front();
  expected_.pop_front();
  const bool refused = line.starts_with('-');
  switch (answer) {
    case Answer::kPong:
      // If a password is required, the answer to PING is an error.
      if (refused && !StartsWithAny(line, {"-NOAUTH", "-NOPERM", "-ERR operation not permitted"}))
        return Fail(Code::kUnavailable, "the primary answers PING with: {}",
                    RedactedReply(line.substr(1)));
      return Handshake();
    case Answer::kAuth:
      if (refused)
        return Fail(Code::kNoAuth, "the primary refuses masteruser and masterauth: {}",
                    RedactedReply(line.substr(1)));
      break;
    case Answer::kTime:
      // A replication-only account may lack permission for TIME.
      if (line != "*2")
        Log(LogLevel::kWarning,
            "The primary answers TIME with: {}. Assuming that its clock matches this server's; "
            "otherwise keys expire too early or too late. Grant +time to the replication account",
            line);
      else
        expected_.insert(expected_.begin(),
                         {Answer::kSize, Answer::kSeconds, Answer::kSize, Answer::kMicros});
      break;
    case Answer::kSize:
      break;
    case Answer::kSeconds:
      if (!ParseInteger(line, primary_seconds_) || primary_seconds_ < 0 ||
          primary_seconds_ > kDeadlineMax / 1000)
        return Fail(Code::kInvalid, "the primary answers TIME with: {}", line);
      break;
    case Answer::kMicros: {
      int64_t micros = 0;
      if (!ParseInteger(line, micros) || micros < 0 || micros >= 1'000'000)
        return Fail(Code::kInvalid, "the primary answers TIME with: {}", line);
      target_.SetPrimaryTime(primary_seconds_ * 1000 + micros / 1000);
      break;
    }
    case Answer::kPort:
    case Answer::kAddress:
    case Answer::kCapabilities:
    case Answer::kVersion:
      if (refused)
        Log(LogLevel::kVerbose, "The primary rejected REPLCONF: {}", RedactedReply(line.substr(1)));
      break;
    case Answer::kPsync:
      return TakeSyncAnswer(line);
  }
  if (!expected_.empty()) return {};
  asked_partial_ = !id_.empty();
  expected_ = {Answer::kPsync};
  if (asked_partial_)
    AppendCommand(output_, {"PSYNC", id_, std::to_string(stream_.applied() + 1)});
  else
    AppendCommand(output_, {"PSYNC", "?", "-1"});
  return {};
}

Result<void> RedisFollower::Handshake() {
  if (!options_.password.empty()) {
    expected_.push_back(Answer::kAuth);
    AppendAuth(output_, options_.user, options_.password);
  }
  expected_.push_back(Answer::kTime);
  AppendCommand(output_, {"TIME"});
  expected_.push_back(Answer::kPort);
  AppendCommand(output_, {"REPLCONF", "listening-port", std::to_string(options_.listening_port)});
  if (!options_.announce_ip.empty()) {
    expected_.push_back(Answer::kAddress);
    AppendCommand(output_, {"REPLCONF", "ip-address", options_.announce_ip});
  }
  expected_.push_back(Answer::kCapabilities);
  AppendCommand(output_, {"REPLCONF", "capa", "eof", "capa", "psync2"});
  expected_.push_back(Answer::kVersion);
  AppendCommand(output_, {"REPLCONF", "version", kValkeyVersion});
  return {};
}

Result<void> RedisFollower::TakeSyncAnswer(std::string_view line) {
  constexpr std::string_view kFull = "+FULLRESYNC ";
  constexpr std::string_view kContinue = "+CONTINUE";
  if (line.starts_with(kFull)) return TakeFullSync(line.substr(kFull.size()));
  if (line.starts_with(kContinue)) {
    std::string_view id = line.substr(kContinue.size());
    while (id.starts_with(' ')) id.remove_prefix(1);
    return TakePartialSync(id);
  }
  if (StartsWithAny(line, {"-NOMASTERLINK", "-LOADING"}))
    return Fail(Code::kUnavailable, "the primary is not ready for replication: {}",
                RedactedReply(line.substr(1)));
  if (line.starts_with('-'))
    return Fail(Code::kNoAuth, "the primary refuses PSYNC: {}{}", RedactedReply(line.substr(1)),
                StartsWithAny(line, {"-ERR", "-NOPERM"}) ? kWithoutPsync : "");
  return Fail(Code::kInvalid, "the primary answers PSYNC with: {}", line);
}

Result<void> RedisFollower::TakeFullSync(std::string_view text) {
  const size_t blank = text.find(' ');
  int64_t offset = 0;
  if (blank != kIdBytes || !ParseInteger(text.substr(blank + 1), offset) || offset < 0)
    return Fail(Code::kInvalid, "the primary answers PSYNC with: FULLRESYNC {}", text);
  Log(LogLevel::kNotice, "Full sync from the primary: replication id {}, offset {}",
      text.substr(0, blank), offset);
  new_id_ = text.substr(0, blank);
  new_offset_ = static_cast<uint64_t>(offset);
  state_ = State::kWaiting;
  return {};
}

Result<void> RedisFollower::TakePartialSync(std::string_view id) {
  if (!asked_partial_)
    return Fail(Code::kInvalid, "the primary offered a partial resync that was not requested");
  if (!id.empty() && id != id_) {
    if (id.size() != kIdBytes)
      return Fail(Code::kInvalid, "the primary answers PSYNC with: CONTINUE {}", id);
    Log(LogLevel::kNotice, "The primary's replication id changed to {}", id);
    id_ = id;
  }
  stream_.Resume();
  state_ = State::kStream;
  ++counters_.partial_syncs;
  Log(LogLevel::kNotice, "Partial resync accepted at offset {}", stream_.applied());
  return {};
}

Result<void> RedisFollower::TakeFrame(std::string_view line) {
  if (line.starts_with('-'))
    return Fail(Code::kUnavailable, "the primary aborted the full sync: {}",
                RedactedReply(line.substr(1)));
  std::optional<DumpFrame> frame = DumpFrame::Parse(line);
  if (!frame) return Fail(Code::kInvalid, "the primary sent an invalid RDB preamble: {}", line);
  // A full sync deletes the current data, so the old replication id is no longer valid.
  id_.clear();
  target_.BeginFullSync();
  payload_ = std::make_unique<SyncPayload>(*std::move(frame), target_, options_.refuse_unsupported);
  state_ = State::kDump;
  return {};
}

Result<size_t> RedisFollower::FeedDump(std::string_view input, TimeMs now) {
  Result<size_t> used = payload_->Feed(input);
  if (!used) return Failed(std::move(used).error());
  if (!payload_->done()) return used;
  const std::unique_ptr<SyncPayload> payload = std::exchange(payload_, nullptr);
  const RdbImport::Report& report = payload->report();
  Log(LogLevel::kNotice, "Full sync done: {} keys, {} bytes", report.keys, payload->read_bytes());
  target_.EndFullSync(report);
  id_ = new_id_;
  stream_.Begin(new_offset_, report.stream_db.value_or(0));
  state_ = State::kStream;
  ++counters_.full_syncs;
  // After a diskless sync, the primary waits for an ACK before it starts streaming.
  SendAck();
  acked_ms_ = now;
  return used;
}

void RedisFollower::CaughtUp(TimeMs now) {
  if (state_ != State::kStream || stream_.applied() == acked_offset_ ||
      now - acked_ms_ < kAckIntervalMs)
    return;
  SendAck();
  acked_ms_ = now;
}

Result<void> RedisFollower::Tick(TimeMs now) {
  if (state_ == State::kDown || state_ == State::kStopped) return {};
  if (now - last_contact_ms_ > options_.timeout_ms)
    return Fail(Code::kUnavailable, "the primary has sent nothing for {} s",
                (now - last_contact_ms_) / 1000);
  if (state_ == State::kStream) {
    SendAck();
    acked_ms_ = now;
  } else if (state_ == State::kDump) {
    output_.push_back('\n');  // a newline keeps the replication link alive
  }
  return {};
}

}  // namespace cloakroom
