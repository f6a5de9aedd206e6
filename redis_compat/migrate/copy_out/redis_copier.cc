#include "redis_compat/migrate/copy_out/redis_copier.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>
#include <optional>
#include <utility>

#include "redis_compat/migrate/command_text.h"
#include "store/base/check.h"
#include "store/base/log.h"
#include "store/base/number.h"
#include "store/base/shown_text.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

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
      changes_(keys, options_.hash_seed, options_.changes_bytes_max) {}

void RedisCopier::Connected(TimeMs now) {
  CHECK(state_ == State::kDown);
  state_ = State::kHandshake;
  heard_ms_ = now;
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

/// The last database that has held a key.
uint32_t RedisCopier::LastDb() const {
  uint32_t last = 0;
  keys_.ForEachDatabase([&last](uint32_t db) { last = std::max(last, db); });
  return last;
}

void RedisCopier::Disconnected() {
  state_ = State::kDown;
  output_.clear();
  for (const auto& [name, progress] : large_) changes_.Add(name);
  large_.clear();
}

Result<size_t> RedisCopier::Feed(std::string_view input, TimeMs now) {
  size_t used = 0;
  while (!done_) {
    TRY(const ReplyToken token, ReadReplyToken(input.substr(used)));
    if (token.size_bytes == 0) break;
    used += token.size_bytes;
    heard_ms_ = now;
    TRY_VOID(state_ == State::kHandshake ? TakeAnswer(token) : TakeReply(token));
  }
  return used;
}

// The handshake

Result<void> RedisCopier::TakeAnswer(const ReplyToken& token) {
  const Answer answer = expected_.front();
  expected_.pop_front();
  if (answer == Answer::kEpochs) return TakeEpochs(token);
  if (answer == Answer::kDb || answer == Answer::kDbSize) return TakeDatabase(answer, token);
  if (token.error() && answer == Answer::kLastDb)
    return Fail(Code::kUnavailable, "database {} is in use here, which would be its {}: {}",
                last_db_, options_.first_db + last_db_, ShownAnswer(token.text));
  if (token.error()) return Fail(Code::kUnavailable, "{}", ShownAnswer(token.text));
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
    return Fail(Code::kInvalid, "that is this server itself");
  is_cloakroom_ = says("cloakroom_version:");
  if (is_cloakroom_ && says("redis_mode:cluster"))
    return Fail(Code::kInvalid, "that is the cluster-client-port of a node: name its port instead");
  return {};
}

/// A server outside of a cluster answers an error. INFO of a cluster's node knows only one shard,
/// so the keys of each database are counted again.
Result<void> RedisCopier::TakeEpochs(const ReplyToken& token) {
  const std::string_view epochs = token.error() ? std::string_view() : token.text;
  // A failover may have lost what had arrived. The marker tells nothing of other shards.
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
    has_db_ = !token.error();
    return {};
  }
  if (token.error()) return Fail(Code::kUnavailable, "{}", ShownAnswer(token.text));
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
  if (begun() && knows && !needs_full_copy_ && !changes_.overrun()) {
    Continue(*number);
  } else {
    const std::string_view owner = std::string_view(marker_).substr(0, marker_.find(' '));
    const bool ours =
        std::find(options_.owners.begin(), options_.owners.end(), owner) != options_.owners.end();
    const uint64_t count =
        std::accumulate(remote_keys_.begin(), remote_keys_.end(), uint64_t{0},
                        [](uint64_t sum, const auto& db) { return sum + db.second; });
    // A cluster may have executed other commands of a transaction, and not that for the marker.
    const bool lacks_marker = begun() && !epochs_.empty() && marker_.empty();
    if (count > 0 && !ours && !lacks_marker && !options_.replace)
      return Fail(Code::kUnavailable,
                  "it holds {} keys that are no copy of ours; REPLACE would delete them", count);
    options_.replace = false;  // after another loss, the data may be somebody else's
    StartFullCopy();
  }
  state_ = State::kCopying;
  return {};
}

/// Continues after a lost connection. The transactions up to `arrived` have been executed, but
/// their replies are lost. So their parts are sent again, which does no harm. Databases are not
/// flushed again.
void RedisCopier::Continue(uint64_t arrived) {
  for (Transaction& transaction : sent_) {
    if (transaction.number > arrived) changes_.flushed.merge(transaction.flushed);
    SendAgain(transaction);
  }
  sent_.clear();
  arrived_ = arrived;
  Log(LogLevel::kNotice, "Copying out continues after transaction {}", arrived);
}

void RedisCopier::SendAgain(Transaction& transaction) {
  for (std::string& name : transaction.names) changes_.Add(std::move(name));
  for (StateCommands::Guard& guard : transaction.guards) changes_.Add(std::move(guard.name));
}

void RedisCopier::StartFullCopy() {
  changes_.Clear();
  sent_.clear();
  large_.clear();
  walks_.clear();
  following_ = needs_full_copy_ = false;
  ++copies_;
  arrived_ = next_number_ - 1;
  sent_entries_ = 0;
  total_entries_ = keys_.sessions().CountsOf(nullptr, 0).live;
  for (const auto& [db, count] : remote_keys_) changes_.flushed.insert(db);
  keys_.ForEachDatabase([this](uint32_t db) {
    walks_.push_back({.db = db});
    total_entries_ += keys_.Size(db);
  });
  WalkAgain({.sessions = true});
  Log(LogLevel::kNotice, "Copying out {} keys and sessions", total_entries_);
}

TimeMs RedisCopier::LagMs(TimeMs now) const {
  return following_ ? std::max<TimeMs>(now - synced_ms_, 0) : 0;
}

}  // namespace cloakroom
