#include "redis_compat/migrate/copy_out/redis_copier.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>
#include <optional>
#include <utility>

#include "redis_compat/resp/command_text.h"
#include "store/base/check.h"
#include "store/base/log.h"
#include "store/base/number.h"
#include "store/base/text/shown_text.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

constexpr size_t kUnderWayMax = 8;  // the maximum number of unacknowledged transactions
constexpr size_t kTextBytes = size_t{64} << 10;
constexpr size_t kChangesMax = 1024;
constexpr size_t kWalkedMax = 256;
// With fewer pending changes than this, keep batching until the previous transaction is
// acknowledged.
constexpr size_t kFewChanges = 256;
constexpr TimeMs kQuietMs = 1000;

/// Converts an error reply from the target into text for the copy-out status.
std::string_view RefusalText(std::string_view error) {
  if (error.starts_with("ERR unknown command") &&
      error.find(kExpireFieldCommand) != std::string_view::npos)
    return "it does not support expiry times on hash fields; use Redis 7.4 or Valkey 9";
  return RedactedReply(error);
}

/// Removes `prefix` and a number from the front of `text`. Returns the number, or nullopt.
std::optional<uint64_t> TakeNumber(std::string_view& text, std::string_view prefix) {
  if (!text.starts_with(prefix)) return std::nullopt;
  text.remove_prefix(prefix.size());
  const size_t end = std::min(text.find_first_not_of("0123456789"), text.size());
  int64_t number = 0;
  if (!ParseInteger(text.substr(0, end), number)) return std::nullopt;
  text.remove_prefix(end);
  return static_cast<uint64_t>(number);
}

}  // namespace

RedisCopier::RedisCopier(Keyspace& keys, Options options)
    : keys_(keys),
      options_(std::move(options)),
      copier_(keys,
              {.hash_seed = options_.hash_seed, .changes_bytes_max = options_.changes_bytes_max}) {}

void RedisCopier::Connected(TimeMs now) {
  CHECK(state_ == State::kDown);
  state_ = State::kHandshake;
  last_contact_ms_ = now;
  output_.clear();
  expected_.clear();
  if (!options_.password.empty()) {
    expected_.push_back(Answer::kAuth);
    AppendAuth(output_, options_.user, options_.password);
  }
  last_db_ = LastDb();
  AppendCommand(output_, {"SELECT", std::to_string(options_.first_db)});
  AppendCommand(output_, {"INFO", "server"});
  AppendCommand(output_, {"GET", kCopyMarker});
  AppendCommand(output_, {"SELECT", std::to_string(options_.first_db + last_db_)});
  AppendCommand(output_, {"INFO", "keyspace"});
  expected_.insert(expected_.end(), {Answer::kSelect, Answer::kServer, Answer::kMarker,
                                     Answer::kLastDb, Answer::kKeyspace});
}

/// Returns the highest index of any database that has held a key.
uint32_t RedisCopier::LastDb() const {
  uint32_t last = 0;
  keys_.ForEachDatabase([&last](uint32_t db) { last = std::max(last, db); });
  return last;
}

void RedisCopier::Disconnected() {
  state_ = State::kDown;
  output_.clear();
  copier_.RestartPieces();
}

Result<size_t> RedisCopier::Feed(std::string_view input, TimeMs now) {
  // An upper bound on the size of any reply that the copier expects.
  constexpr size_t kTokenBytesMax = size_t{1} << 20;
  std::string_view rest = input;
  while (!done_) {
    const ReplyToken token = TakeReplyToken(rest);
    if (token.kind == ReplyKind::kIncomplete && rest.size() <= kTokenBytesMax) break;
    if (!token.ok())
      return Fail(Code::kInvalid, "invalid reply type '{}'",
                  rest.substr(0, rest.find_first_of("\r\n")).substr(0, 40));
    last_contact_ms_ = now;
    TRY_VOID(state_ == State::kHandshake ? TakeAnswer(token) : TakeReply(token));
  }
  return input.size() - rest.size();
}

// The handshake with the target.

Result<void> RedisCopier::TakeAnswer(const ReplyToken& token) {
  const Answer answer = expected_.front();
  expected_.pop_front();
  if (answer == Answer::kEpochs) return TakeEpochs(token);
  if (answer == Answer::kDb || answer == Answer::kDbSize) return TakeDatabase(answer, token);
  if (token.is_error() && answer == Answer::kLastDb)
    return Fail(Code::kUnavailable,
                "database {} is in use here, and maps to the target's database {}: {}", last_db_,
                options_.first_db + last_db_, RedactedReply(token.text));
  if (token.is_error()) return Fail(Code::kUnavailable, "{}", RedactedReply(token.text));
  if (answer == Answer::kServer) return TakeServer(token.text);
  if (answer == Answer::kMarker) marker_ = token.text;
  if (answer != Answer::kKeyspace) return {};
  TakeKeyspace(token.text);
  if (!is_cloakroom_) return Begin();
  AppendCommand(output_, {"CLUSTER", "EPOCHS"});
  expected_.push_back(Answer::kEpochs);
  return {};
}

Result<void> RedisCopier::TakeServer(std::string_view info) {
  const auto says = [info](std::string_view text) {
    return info.find(text) != std::string_view::npos;
  };
  if (!options_.self.empty() && says("run_id:" + options_.self))
    return Fail(Code::kInvalid, "the target is this server itself");
  is_cloakroom_ = says("cloakroom_version:");
  is_before_redis7_ = !is_cloakroom_ && (says("redis_version:5.") || says("redis_version:6."));
  if (is_cloakroom_ && says("redis_mode:cluster"))
    return Fail(Code::kInvalid,
                "the target is the cluster-client-port of a node: use its main port instead");
  return {};
}

/// Handles the reply with the target's cluster epochs, which is an error on a standalone server. A
/// cluster node's INFO covers only one shard, so the keys of each database are then recounted.
Result<void> RedisCopier::TakeEpochs(const ReplyToken& token) {
  const std::string_view epochs = token.is_error() ? std::string_view() : token.text;
  // Start a full copy if the target has failed over, which can lose acknowledged writes, or if a
  // flush was in flight, because the marker key does not show what other shards have executed.
  const bool any_flush = std::any_of(sent_.begin(), sent_.end(),
                                     [](const Transaction& each) { return !each.flushed.empty(); });
  if (epochs != epochs_ || (!epochs.empty() && any_flush)) needs_full_copy_ = true;
  epochs_ = epochs;
  if (epochs_.empty()) return Begin();
  remote_keys_.clear();
  counted_db_ = 0;
  for (uint32_t db = 0; db < keys_.databases(); ++db) {
    AppendCommand(output_, {"SELECT", std::to_string(options_.first_db + db)});
    AppendCommand(output_, {"DBSIZE"});
    expected_.insert(expected_.end(), {Answer::kDb, Answer::kDbSize});
  }
  return {};
}

Result<void> RedisCopier::TakeDatabase(Answer answer, const ReplyToken& token) {
  if (answer == Answer::kDb) {
    has_db_ = !token.is_error();
    return {};
  }
  if (token.is_error()) return Fail(Code::kUnavailable, "{}", RedactedReply(token.text));
  if (has_db_ && token.number > 0) remote_keys_[counted_db_] = static_cast<uint64_t>(token.number);
  ++counted_db_;
  return expected_.empty() ? Begin() : Result<void>();
}

void RedisCopier::TakeKeyspace(std::string_view info) {
  remote_keys_.clear();
  for (std::string_view text = info; !text.empty();) {
    const size_t end = text.find('\n');
    std::string_view line = text.substr(0, end);
    text.remove_prefix(end == std::string_view::npos ? text.size() : end + 1);
    const std::optional<uint64_t> db = TakeNumber(line, "db");
    const std::optional<uint64_t> count = TakeNumber(line, ":keys=");
    if (db && count && *db >= options_.first_db && *db < options_.first_db + keys_.databases())
      remote_keys_[static_cast<uint32_t>(*db - options_.first_db)] = *count;
  }
}

Result<void> RedisCopier::Begin() {
  std::string_view marker = marker_;
  const std::optional<uint64_t> number =
      TakeNumber(marker, fmt::format("{} {} ", options_.owners.back(), options_.run));
  const bool knows = number && *number >= arrived_ && *number < next_number_;
  if (begun() && knows && !needs_full_copy_ && !copier_.changes().overrun()) {
    Continue(*number);
  } else {
    const std::string_view owner = std::string_view(marker_).substr(0, marker_.find(' '));
    const bool ours =
        std::find(options_.owners.begin(), options_.owners.end(), owner) != options_.owners.end();
    const uint64_t count =
        std::accumulate(remote_keys_.begin(), remote_keys_.end(), uint64_t{0},
                        [](uint64_t sum, const auto& db) { return sum + db.second; });
    // A cluster may have executed part of a transaction without writing the marker key.
    const bool lacks_marker = begun() && !epochs_.empty() && marker_.empty();
    if (count > 0 && !ours && !lacks_marker && !options_.replace)
      return Fail(
          Code::kUnavailable,
          "it holds {} keys that were not copied from this server; REPLACE would delete them",
          count);
    // REPLACE applies only once: after a later reconnect, the target may hold someone else's data.
    options_.replace = false;
    StartFullCopy();
  }
  state_ = State::kCopying;
  return {};
}

/// Resumes after a lost connection. The transactions up to `arrived` were executed, but their
/// replies were lost. Their keys are sent again, which is harmless, but their flushes are not
/// repeated.
void RedisCopier::Continue(uint64_t arrived) {
  for (Transaction& transaction : sent_) {
    if (transaction.number > arrived) copier_.changes().flushed.merge(transaction.flushed);
    SendAgain(transaction);
  }
  sent_.clear();
  arrived_ = arrived;
  Log(LogLevel::kNotice, "Copy-out resumed after transaction {}", arrived);
}

void RedisCopier::SendAgain(Transaction& transaction) {
  for (std::string& name : transaction.names) copier_.changes().Add(std::move(name));
  for (CommandSink::Guard& guard : transaction.guards) copier_.changes().Add(std::move(guard.name));
}

void RedisCopier::StartFullCopy() {
  copier_.WalkAll();
  sent_.clear();
  following_ = needs_full_copy_ = false;
  ++copies_;
  arrived_ = next_number_ - 1;
  for (const auto& [db, count] : remote_keys_) copier_.changes().flushed.insert(db);
  Log(LogLevel::kNotice, "Starting a full copy-out of {} keys and sessions", total());
}

TimeMs RedisCopier::LagMs(TimeMs now) const {
  return following_ ? std::max<TimeMs>(now - synced_ms_, 0) : 0;
}

// Sending transactions to the target.

bool RedisCopier::HasWork() const {
  return copier_.changes().any() || copier_.has_pieces() || copier_.walking();
}

Result<bool> RedisCopier::Fill(TimeMs now, TimeMs time, TimeMs wall_offset_ms) {
  if (state_ == State::kDown || done_) return false;
  if (now - last_contact_ms_ > options_.timeout_ms)
    return Fail(Code::kUnavailable, "it has sent nothing for {} s",
                (now - last_contact_ms_) / 1000);
  if (state_ != State::kCopying) return false;
  if (copier_.changes().overrun())
    return Fail(Code::kUnavailable, "the backlog of changes overflowed");
  // If a SELECT fails within a transaction, the next commands change the wrong database.
  if (const uint32_t last = LastDb(); last > last_db_)
    return Fail(Code::kUnavailable,
                "database {} has come into use: checking that the target has it", last);
  const bool work = HasWork();
  if (!work && sent_.empty() && following_ && !keys_.sessions().IsFreeingRevoked())
    synced_ms_ = now;
  if (sent_.size() >= kUnderWayMax) return false;
  const bool few =
      !copier_.walking() && !copier_.has_pieces() && copier_.changes().size() < kFewChanges;
  if (few && !sent_.empty()) return false;
  // Send an empty transaction periodically to check that the target still accepts writes.
  if (!work && !finishing_ && made_ms_ != 0 && now - made_ms_ < kQuietMs) return false;

  CommandSink commands(keys_, options_.first_db, time, wall_offset_ms,
                       {.is_cluster = !epochs_.empty(), .is_before_redis7 = is_before_redis7_});
  Transaction transaction;
  transaction.executed = !epochs_.empty();
  AddFlushes(commands, transaction);
  AddChanges(commands, transaction, time);
  // Remember the key of a value that is sent in pieces, so that the whole value is sent again if
  // the transaction is lost.
  if (copier_.has_pieces()) transaction.names.push_back(copier_.SendPiece(time, commands));
  AddWalk(commands, transaction, time);
  transaction.number = next_number_++;
  transaction.guards = commands.TakeGuards();
  // Revoked sessions are reported only as they are freed, so the copy is incomplete until then.
  transaction.complete = !HasWork() && !keys_.sessions().IsFreeingRevoked();
  transaction.last = finishing_ && transaction.complete && transaction.guards.empty();
  transaction.made_ms = made_ms_ = now;
  commands.Finish(transaction.last ? std::string()
                                   : fmt::format("{} {} {}", options_.owners.back(), options_.run,
                                                 transaction.number));
  transaction.commands = commands.commands();
  output_ += commands.TakeText();
  // Restart the reply timeout if no reply was outstanding.
  if (sent_.empty()) last_contact_ms_ = now;
  sent_.push_back(std::move(transaction));
  return !few && sent_.size() < kUnderWayMax;
}

void RedisCopier::AddFlushes(CommandSink& commands, Transaction& transaction) {
  transaction.flushed = std::exchange(copier_.changes().flushed, {});
  for (const uint32_t db : transaction.flushed) {
    commands.FlushDb(db);
    // Database 0 holds the copies of sessions.
    if (db == 0) copier_.WalkAgain({.of = LiveCopier::Walk::Of::kSessions});
  }
  for (const uint32_t db : std::exchange(copier_.changes().replaced, {}))
    copier_.WalkAgain({.db = db});
}

void RedisCopier::AddChanges(CommandSink& commands, Transaction& transaction, TimeMs time) {
  for (size_t i = 0; i < kChangesMax && commands.size_bytes() < kTextBytes; ++i) {
    std::string name;
    if (!copier_.changes().Take(name)) return;
    AddPart(std::move(name), commands, transaction, time);
  }
}

void RedisCopier::AddWalk(CommandSink& commands, Transaction& transaction, TimeMs time) {
  const size_t names_max = transaction.names.size() + kWalkedMax;
  while (copier_.walking() && commands.size_bytes() < kTextBytes &&
         transaction.names.size() < names_max) {
    if (std::string name; copier_.TakeFound(name))
      AddPart(std::move(name), commands, transaction, time);
    else
      copier_.Scan(time);
  }
}

/// Sends a key or session, unless it would overwrite the copy's marker key.
void RedisCopier::AddPart(std::string name, CommandSink& commands, Transaction& transaction,
                          TimeMs time) {
  const StatePart part = StatePart::Of(name);
  if (part.kind != StatePart::Kind::kSession && part.db == 0 && part.key == kCopyMarker) return;
  if (copier_.Send(name, time, commands)) transaction.names.push_back(std::move(name));
}

// Handling the target's replies.

Result<void> RedisCopier::TakeReply(const ReplyToken& token) {
  if (sent_.empty()) return Fail(Code::kInvalid, "it sent an unexpected reply: {}", token.text);
  Transaction& transaction = sent_.front();
  if (transaction.executed) {
    // HPEXPIRE replies with a one-element array. Skip the header and count only the element.
    if (token.kind == ReplyKind::kArray && token.number == 1) return {};
    TakeResult(transaction, token);
    if (++transaction.replies < transaction.commands) return {};
    if (!epochs_.empty() && token.text != epochs_ && transaction.error.empty())
      transaction.error =
          "a shard has failed over and may have lost keys, so everything is copied again";
    return Arrived();
  }
  // A transaction gets one reply for MULTI, one for each queued command, and an array for EXEC.
  if (transaction.replies <= transaction.commands) {
    ++transaction.replies;
    if (token.is_error() && transaction.error.empty()) transaction.error = RefusalText(token.text);
    return {};
  }
  if (token.kind != ReplyKind::kArray || token.number != transaction.commands)
    return Fail(Code::kUnavailable, "{}",
                transaction.error.empty() ? RedactedReply(token.text) : transaction.error);
  transaction.executed = true;
  transaction.replies = 0;
  return {};
}

void RedisCopier::TakeResult(Transaction& transaction, const ReplyToken& token) {
  const std::vector<CommandSink::Guard>& guards = transaction.guards;
  if (token.is_error() && token.text.starts_with("WRONGTYPE") && !guards.empty()) {
    // The key has a different type on the target, so send the whole value.
    for (const CommandSink::Guard& guard : guards) copier_.changes().Add(guard.name);
    return;
  }
  if (token.is_error() && transaction.error.empty()) transaction.error = RefusalText(token.text);
  if (token.kind != ReplyKind::kInteger || token.number != 0) return;
  for (const CommandSink::Guard& guard : guards)
    if (guard.reply == transaction.replies) copier_.changes().Add(guard.name);
}

Result<void> RedisCopier::Arrived() {
  Transaction transaction = std::move(sent_.front());
  sent_.pop_front();
  arrived_ = transaction.number;
  if (!transaction.error.empty()) {  // a command failed, but the rest of the transaction ran
    if (!transaction.flushed.empty()) needs_full_copy_ = true;
    SendAgain(transaction);
    return Fail(Code::kUnavailable, "{}", transaction.error);
  }
  if (transaction.complete) {
    following_ = true;
    synced_ms_ = transaction.made_ms;
  }
  done_ = transaction.last;
  return {};
}

}  // namespace cloakroom
