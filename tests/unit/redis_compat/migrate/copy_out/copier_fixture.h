#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "redis_compat/migrate/copy_out/redis_copier.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/resp/request_parser.h"
#include "store/rdb/rdb_session.h"
#include "store/sessions/session_space.h"
#include "tests/support/harness.h"
#include "tests/support/keyspace_dump.h"

namespace cloakroom {

/// A shard that is copied out, and another that plays the Redis: it executes what it is sent, and
/// ends keys at their deadlines by its own clock.
class CopierTest : public testing::Test {
 protected:
  CopierTest() { Make({}); }

  void Make(RedisCopier::Options options) {
    options.owners = {"elder", "owner"};
    if (options.run.empty()) options.run = "run";
    copier.reset();
    copier = std::make_unique<RedisCopier>(source.shard.keys(), std::move(options));
  }

  [[nodiscard]] TimeMs Now() { return source.clock.MonotonicUs() / 1000; }
  void Pass(TimeMs span_ms) {
    source.clock.Advance(span_ms);
    redis.clock.Advance(span_ms);
  }

  void Connect() {
    ++connections;
    error.clear();
    unread.clear();
    replies.clear();
    redis.RunAs(redis.client(), {"DISCARD"});
    redis.RunAs(redis.client(), {"SELECT", "0"});
    copier->Connected(Now());
  }
  void Cut() { copier->Disconnected(); }

  /// Runs a turn of the shard, which sends what is due.
  bool Send() {
    source.shard.BeginIteration();
    source.shard.Sweep(1000);
    const Result<bool> more = copier->Fill(Now(), source.shard.now());
    if (!more) return Lose(more.error());
    unread += std::exchange(copier->output(), {});
    return *more;
  }
  /// Lets the Redis execute up to `requests` of the commands that it has received.
  void Execute(size_t requests = SIZE_MAX) {
    RequestParser parser;
    size_t used = 0;
    while (requests-- > 0) {
      RequestArgs words;
      const RequestParser::Step step =
          parser.Next(std::string_view(unread).substr(used), RequestLimits{}, words);
      if (step.status != RequestParser::Status::kRequest) break;
      executed += std::string(words.views[0]) + " ";
      replies += refusal.empty() || words.views[0] == "MULTI"
                     ? redis.RunAs(redis.client(), words.views)
                     : Refuse(words.views[0]);
      used += step.consumed;
    }
    unread.erase(0, used);
  }
  /// Passes the replies of the Redis to the copier.
  void Answer() {
    const Result<size_t> used = copier->Feed(replies, Now());
    if (!used)
      Lose(used.error());
    else
      replies.erase(0, *used);
  }
  /// Runs both sides until nothing is left to do.
  void Settle() {
    for (int rounds = 0; rounds < 100'000 && error.empty(); ++rounds) {
      const bool more = Send();
      Execute();
      const bool answered = !replies.empty();
      Answer();
      if (!more && !answered && source.shard.Sweep(1000)) return;
    }
  }
  void Copy() {
    Connect();
    Settle();
  }

  /// What the Redis should hold: our keys, and the sessions as hashes.
  [[nodiscard]] KeyspaceDump Expected() {
    source.shard.BeginIteration();
    const Keyspace& keys = source.shard.keys();
    const TimeMs now = source.shard.now();
    KeyspaceDump dump = DumpKeyspace(keys, now);
    uint64_t cursor = 0;
    do {
      cursor = keys.sessions().Scan(cursor, now, [&](const Entry&, const SessionView& session) {
        std::map<std::string, std::string> columns;
        ForEachColumn(
            session, keys.sessions().NamespaceOf(session), 0,
            [&](std::string_view name, std::string_view value) { columns.emplace(name, value); });
        std::string text = "hash";
        for (const auto& [name, value] : columns) text += " " + name + "=" + value;
        dump[0].emplace(RdbSessionKey(SessionKey::FromBytes(session.key)),
                        text + " @" + std::to_string(session.deadline()));
      });
    } while (cursor != 0);
    return dump;
  }
  /// What the Redis holds. Its deadlines may be a little later, because they are sent as remaining
  /// times.
  [[nodiscard]] KeyspaceDump Found() {
    redis.shard.BeginIteration();
    KeyspaceDump dump = DumpKeyspace(redis.shard.keys(), redis.shard.now());
    marker = dump[0][std::string(kCopyMarker)];
    dump[0].erase(std::string(kCopyMarker));
    const KeyspaceDump sent = Expected();
    for (size_t db = 0; db < dump.size(); ++db) {
      std::erase_if(dump[db], [&](const auto& each) {
        return sent[db].count(each.first) == 0 && EndsSoon(each.second);
      });
      for (auto& [key, value] : dump[db])
        if (const auto at = sent[db].find(key); at != sent[db].end() && IsLater(value, at->second))
          value = at->second;
    }
    return dump;
  }

  static constexpr std::initializer_list<Harness::RegisterFunction> kFamilies = {
      RegisterStrings, RegisterHashes,     RegisterSets,      RegisterKeys,
      RegisterExpiry,  RegisterDump,       RegisterDatabases, RegisterTransactions,
      RegisterSession, RegisterConnection, RegisterServer,    RegisterStreamWrites};

  Harness source{kFamilies, 1};
  Harness redis{kFamilies, 2};
  std::unique_ptr<RedisCopier> copier;
  uint64_t connections = 0;
  std::string unread;   // by the Redis
  std::string replies;  // on their way
  std::string executed;
  std::string refusal;  // with which it answers all but MULTI
  std::string error;    // that ended the connection
  std::string marker;   // as Found saw it

 private:
  static constexpr TimeMs kLateMs = 5000;  // what a test may let pass while something is on its way

  [[nodiscard]] bool EndsSoon(const std::string& value) const {
    int64_t deadline = 0;
    return value.find('@') != std::string::npos &&
           ParseInteger(value.substr(value.rfind('@') + 1), deadline) &&
           deadline <= redis.shard.now() + kLateMs;
  }
  /// Whether both are equal, except that the deadline of `value` is a little later.
  static bool IsLater(const std::string& value, const std::string& sent) {
    const size_t mark = value.rfind('@');
    if (mark == std::string::npos || value.substr(0, mark + 1) != sent.substr(0, mark + 1))
      return false;
    int64_t deadline = 0;
    int64_t before = 0;
    return ParseInteger(value.substr(mark + 1), deadline) &&
           ParseInteger(sent.substr(mark + 1), before) && deadline >= before &&
           deadline - before <= kLateMs;
  }
  bool Lose(const Error& why) {
    error = why.message;
    copier->Disconnected();
    return false;
  }
  std::string Refuse(std::string_view command) {
    return command == "EXEC" ? "-EXECABORT Transaction discarded\r\n" : "-" + refusal + "\r\n";
  }
};

}  // namespace cloakroom
