// The transactions of a RedisCopier, and their replies.

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "redis_compat/migrate/copy_out/redis_copier.h"
#include "store/base/check.h"
#include "store/base/shown_text.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

constexpr size_t kUnderWayMax = 8;  // transactions without a reply
constexpr size_t kTextBytes = size_t{64} << 10;
constexpr size_t kChangesMax = 1024;
constexpr size_t kWalkedMax = 256;
// While there are fewer changes, they are collected until the last transaction has arrived.
constexpr size_t kFewChanges = 256;
constexpr TimeMs kSilenceMs = 1000;

/// The text of an error that the Redis has answered, for the status.
std::string_view RefusalText(std::string_view error) {
  if (error.starts_with("ERR unknown command") &&
      error.find(kExpireFieldCommand) != std::string_view::npos)
    return "it cannot keep the deadlines that hash fields have here; Redis 7.4 and Valkey 9 can";
  return ShownAnswer(error);
}

}  // namespace

bool RedisCopier::HasWork() const { return changes_.any() || !large_.empty() || !walks_.empty(); }

Result<bool> RedisCopier::Fill(TimeMs now, TimeMs time, TimeMs ahead_ms) {
  if (state_ == State::kDown || done_) return false;
  if (now - heard_ms_ > options_.timeout_ms)
    return Fail(Code::kUnavailable, "it has said nothing for {} s", (now - heard_ms_) / 1000);
  if (state_ != State::kCopying) return false;
  if (changes_.overrun())
    return Fail(Code::kUnavailable, "more has changed than could be kept until it arrived");
  // If a SELECT fails within a transaction, the next commands change the wrong database.
  if (const uint32_t last = LastDb(); last > last_db_)
    return Fail(Code::kUnavailable, "database {} is in use now: whether it has one is asked", last);
  const bool work = HasWork();
  if (!work && sent_.empty() && following_ && !keys_.sessions().IsFreeingRevoked())
    synced_ms_ = now;
  if (sent_.size() >= kUnderWayMax) return false;
  const bool few = walks_.empty() && large_.empty() && changes_.size() < kFewChanges;
  if (few && !sent_.empty()) return false;
  // An empty transaction now and then shows that the Redis still accepts writes.
  if (!work && !finishing_ && made_ms_ != 0 && now - made_ms_ < kSilenceMs) return false;

  StateCommands commands(keys_, options_.first_db, time, ahead_ms, !epochs_.empty());
  Transaction transaction;
  transaction.executed = !epochs_.empty();
  AddFlushes(commands, transaction);
  AddChanges(commands, transaction);
  if (!large_.empty()) AddPiece(commands, transaction);
  AddWalk(commands, transaction, time);
  transaction.number = next_number_++;
  transaction.guards = commands.TakeGuards();
  // Sessions that a mark has ended are reported later.
  transaction.complete = !HasWork() && !keys_.sessions().IsFreeingRevoked();
  transaction.last = finishing_ && transaction.complete && transaction.guards.empty();
  transaction.made_ms = made_ms_ = now;
  commands.Finish(transaction.last ? std::string()
                                   : fmt::format("{} {} {}", options_.owners.back(), options_.run,
                                                 transaction.number));
  transaction.commands = commands.commands();
  output_ += commands.TakeText();
  if (sent_.empty()) heard_ms_ = now;  // the Redis had nothing to answer
  sent_.push_back(std::move(transaction));
  return !few && sent_.size() < kUnderWayMax;
}

void RedisCopier::AddFlushes(StateCommands& commands, Transaction& transaction) {
  transaction.flushed = std::exchange(changes_.flushed, {});
  for (const uint32_t db : transaction.flushed) {
    commands.FlushDb(db);
    if (db == 0) WalkAgain({.sessions = true});  // database 0 holds the copies of sessions
  }
  for (const uint32_t db : std::exchange(changes_.replaced, {})) WalkAgain({.db = db});
}

void RedisCopier::WalkAgain(const Walk& walk) {
  std::erase_if(walks_, [&walk](const Walk& other) {
    return other.sessions == walk.sessions && other.db == walk.db;
  });
  walks_.push_back(walk);
}

void RedisCopier::AddChanges(StateCommands& commands, Transaction& transaction) {
  std::string name;
  for (size_t i = 0; i < kChangesMax && commands.size_bytes() < kTextBytes; ++i) {
    if (!changes_.Take(name)) return;
    if (commands.Put(StatePart::Of(name)))
      transaction.names.push_back(std::move(name));
    else
      large_.insert_or_assign(std::move(name), StateCommands::Progress{});
  }
}

void RedisCopier::AddPiece(StateCommands& commands, Transaction& transaction) {
  const auto at = large_.begin();
  // If the transaction is lost, the whole value is sent again.
  transaction.names.push_back(at->first);
  if (commands.PutPiece(StatePart::Of(at->first), at->second)) large_.erase(at);
}

void RedisCopier::AddWalk(StateCommands& commands, Transaction& transaction, TimeMs time) {
  const size_t names_max = transaction.names.size() + kWalkedMax;
  while (!walks_.empty() && commands.size_bytes() < kTextBytes &&
         transaction.names.size() < names_max) {
    Walk& walk = walks_.front();
    if (walk.sessions) {
      walk.cursor = keys_.sessions().Scan(
          walk.cursor, time, [&](const Entry& /*entry*/, const SessionView& session) {
            commands.PutSession(session);
            transaction.names.push_back(
                StatePart{.kind = StatePart::Kind::kSession, .key = session.key}.Name());
            ++sent_entries_;
          });
    } else {
      walk.cursor = keys_.Scan(walk.db, walk.cursor, time, [&](const Entry& entry) {
        std::string name = StatePart{.db = walk.db, .key = entry.key()}.Name();
        ++sent_entries_;
        if (IsSentInParts(entry)) {
          large_.try_emplace(std::move(name));
          return;
        }
        commands.PutKey(walk.db, entry);
        transaction.names.push_back(std::move(name));
      });
    }
    if (walk.cursor == 0) walks_.pop_front();
  }
}

// Replies

Result<void> RedisCopier::TakeReply(const ReplyToken& token) {
  if (sent_.empty()) return Fail(Code::kInvalid, "it says unasked: {}", token.text);
  Transaction& transaction = sent_.front();
  if (transaction.executed) {
    if (token.kind == '*' && token.number == 1) return {};  // HPEXPIRE's array: its element follows
    TakeResult(transaction, token);
    if (++transaction.replies < transaction.commands) return {};
    if (!epochs_.empty() && token.text != epochs_ && transaction.error.empty())
      transaction.error = "a shard has failed over and may have lost keys, so all is copied again";
    return Arrived();
  }
  // The replies are that of MULTI, one for each queued command, and the array of EXEC.
  if (transaction.replies <= transaction.commands) {
    ++transaction.replies;
    if (token.error() && transaction.error.empty()) transaction.error = RefusalText(token.text);
    return {};
  }
  if (token.kind != '*' || token.number != transaction.commands)
    return Fail(Code::kUnavailable, "{}",
                transaction.error.empty() ? ShownAnswer(token.text) : transaction.error);
  transaction.executed = true;
  transaction.replies = 0;
  return {};
}

void RedisCopier::TakeResult(Transaction& transaction, const ReplyToken& token) {
  const std::vector<StateCommands::Guard>& guards = transaction.guards;
  if (token.error() && token.text.starts_with("WRONGTYPE") && !guards.empty()) {
    // The key has another type there, so the whole value must be sent.
    for (const StateCommands::Guard& guard : guards) changes_.Add(guard.name);
    return;
  }
  if (token.error() && transaction.error.empty()) transaction.error = RefusalText(token.text);
  if (token.kind != ':' || token.number != 0) return;
  for (const StateCommands::Guard& guard : guards)
    if (guard.reply == transaction.replies) changes_.Add(guard.name);
}

Result<void> RedisCopier::Arrived() {
  Transaction transaction = std::move(sent_.front());
  sent_.pop_front();
  arrived_ = transaction.number;
  if (!transaction.error.empty()) {  // all other commands were executed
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
