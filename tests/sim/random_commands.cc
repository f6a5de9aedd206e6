#include "tests/sim/random_commands.h"

#include <algorithm>
#include <utility>

#include "redis_compat/resp/reply_reader.h"

namespace cloakroom {
namespace {

constexpr size_t kRemembered = 40;

const std::vector<std::string> kNamespaces = {"shop", "blog", "bank"};
const std::vector<std::string> kUsers = {"ana", "bob", "{tag}carl"};
const std::vector<std::string> kNames = {"a", "agent", "c", "d"};

void Remember(std::deque<std::string>& in, std::string_view what) {
  if (what.empty()) return;
  in.emplace_back(what);
  if (in.size() > kRemembered) in.pop_front();
}

}  // namespace

RandomCommands::Words RandomCommands::Next() {
  if (!burst_.empty()) {
    Words next = std::move(burst_.front());
    burst_.pop_front();
    return next;
  }
  if (keys_ > kFewKeys && Chance(6)) return Many();
  const uint64_t draw = random_.Below(100);
  if (in_multi_ && draw < 25) return {draw < 22 ? "EXEC" : "DISCARD"};
  if (draw < 12) return OnString();
  if (draw < 21) return OnHash();
  if (draw < 25) return OnSet();
  if (draw < 31) return OnSequence();
  if (draw < 34) return OnStream();
  if (draw < 47) return OnKey();
  if (draw < 49) return OnAll();
  if (draw < 53) return OnTransaction();
  if (draw < 54) return Large();
  if (draw < 71) return MakeSession();
  if (draw < 87) return UseSession();
  if (draw < 96) return EndSessions();
  return Policy();
}

void RandomCommands::Learn(const Words& words, std::string_view reply) {
  if (words[0] == "MULTI") in_multi_ = reply == "+OK\r\n" || in_multi_;
  if (words[0] == "EXEC" || words[0] == "DISCARD") in_multi_ = false;
  if (words[0] == "DUMP" && reply.size() > 10 && reply[0] == '$') dump_ = FirstToken(reply).text;
  if (!words[0].starts_with("SESSION.")) return;
  Remember(tokens_, TokenIn(reply));
  Remember(handles_, ScalarAfter(reply, "handle"));
}

std::string_view RandomCommands::TokenIn(std::string_view reply) {
  return ScalarAfter(reply, "token");
}

// Keys

std::string RandomCommands::Value() {
  if (Chance(40)) return Number(1000);
  return std::string(Chance(5) ? random_.Below(3000) : random_.Below(60),
                     static_cast<char>('a' + random_.Below(26)));
}

RandomCommands::Words RandomCommands::OnString() {
  switch (random_.Below(8)) {
    case 0:
      return {"SET", Key(), Value(), "PX", std::to_string(1 + random_.Below(5000))};
    case 1:
      return {"INCRBY", Key(), Number(100)};
    case 2:
      return {"APPEND", Key(), Value()};
    case 3:
      return {"SETRANGE", Key(), Number(50), Value()};
    case 4:
      return {"MSET", Key(), Value(), Key(), Value(), Key(), Value()};
    case 5:
      return {"GETDEL", Key()};
    case 6:
      return {"GET", Key()};
    default:
      return {"SET", Key(), Value()};
  }
}

RandomCommands::Words RandomCommands::OnHash() {
  const std::string span = std::to_string(1 + random_.Below(5000));
  switch (random_.Below(9)) {
    case 3:
      return {"HSETEX", Key(),       "PX",    span,        "FIELDS",
              "2",      Any(kNames), Value(), Any(kNames), Value()};
    case 4:
      return {"HPEXPIRE", Key(), span, "FIELDS", "2", Any(kNames), "m" + Number(1500)};
    case 5:
      return {"HGETEX", Key(), "PERSIST", "FIELDS", "1", Any(kNames)};
    case 0:
      return {"HDEL", Key(), Any(kNames), Any(kNames)};
    case 1:
      return {"HINCRBY", Key(), Any(kNames), Number(100)};
    case 2:
      return {"HGETALL", Key()};
    default:
      return {"HSET", Key(), Any(kNames), Value(), Any(kNames), Value()};
  }
}

RandomCommands::Words RandomCommands::OnSet() {
  switch (random_.Below(6)) {
    case 0:
      return {"SREM", Key(), Number(20), Number(20)};
    case 1:
      return {"SMOVE", Key(), Key(), Number(20)};
    case 2:
      return {"SPOP", Key(), "2"};
    case 3:
      return {"SUNIONSTORE", Key(), Key(), Key()};
    default:
      return {"SADD", Key(), Number(20), Chance(20) ? Value() : Number(20)};
  }
}

RandomCommands::Words RandomCommands::OnSequence() {
  switch (random_.Below(14)) {
    case 0:
      return {Any({"LPOP", "RPOP", "ZPOPMIN", "ZPOPMAX"}), Key(), Number(4)};
    case 1:
      return {"LMOVE", Key(), Key(), Any({"LEFT", "RIGHT"}), Any({"LEFT", "RIGHT"})};
    case 2:
      return {"LSET", Key(), Number(3), Value()};
    case 3:
      return {"LREM", Key(), "0", Number(5)};
    case 4:
      return {Any({"LTRIM", "ZREMRANGEBYRANK"}), Key(), Number(3), Number(400)};
    case 5:
      return {"ZREM", Key(), Any(kNames), "m" + Number(1500)};
    case 6:
      return {"ZUNIONSTORE", Key(), "2", Key(), Key()};
    case 7:
    case 8:
    case 9:
      return {"ZADD", Key(), Number(20) + ".5", Any(kNames), Number(20), Value()};
    default:
      return {Any({"LPUSH", "RPUSH"}), Key(), Number(5), Value()};
  }
}

RandomCommands::Words RandomCommands::OnStream() {
  switch (random_.Below(8)) {
    case 0:
      return {"XDEL", Key(), Number(4), Number(4)};
    case 1:
      return {"XTRIM", Key(), "MAXLEN", Number(3)};
    case 2:
      return {"XSETID", Key(), Number(4), "ENTRIESADDED", Number(100)};
    default:
      return {"XADD", Key(), Number(4) + "-*", Any(kNames),
              Chance(20) ? std::string(3000, 's') : Value()};
  }
}

RandomCommands::Words RandomCommands::OnKey() {
  switch (random_.Below(12)) {
    case 0:
      return {"DEL", Key(), Key()};
    case 1:
      return {"UNLINK", Key()};
    case 2:
      return {"PERSIST", Key()};
    case 3:
      return {"RENAME", Key(), Key()};
    case 4:
      return {"COPY", Key(), Key(), "DB", Database(), "REPLACE"};
    case 5:
      return {"MOVE", Key(), Database()};
    case 6:
      return {"DUMP", Key()};
    case 7:
      if (!dump_.empty()) return {"RESTORE", Key(), Number(4000), dump_, "REPLACE"};
      return {"DUMP", Key()};
    case 8:
      return {"SELECT", Database()};
    case 9:
      return {"GETEX", Key(), "PX", std::to_string(1 + random_.Below(3000))};
    default:
      return {"PEXPIRE", Key(), Number(6000)};
  }
}

RandomCommands::Words RandomCommands::OnAll() {
  switch (random_.Below(8)) {
    case 0:
      return {"FLUSHALL"};
    case 1:
      return {"FLUSHALL", "SYNC"};
    case 2:
    case 3:
      return {"FLUSHDB"};
    default:
      return {"SWAPDB", Database(), Database()};
  }
}

RandomCommands::Words RandomCommands::OnTransaction() {
  if (in_multi_) return {"EXEC"};
  return Chance(20) ? Words{"WATCH", Key()} : Words{"MULTI"};
}

/// A command that makes a value too large for the packed form, or for one part of an image.
RandomCommands::Words RandomCommands::Large() {
  if (Chance(20)) return {"SETRANGE", Key(), std::to_string(20'000 + random_.Below(60'000)), "x"};
  Words words = {Any({"SADD", "HSET", "HSET", "RPUSH", "ZADD"}), Key()};
  const bool is_hash = words[0] == "HSET";
  if (is_hash && Chance(50))
    words = {"HSETEX", Key(), "PX", std::to_string(1 + random_.Below(5000)), "FIELDS", "550"};
  for (uint64_t i = 0, first = random_.Below(1000); i < 550; ++i) {
    if (words[0] == "ZADD") words.push_back(Number(1000));
    words.push_back("m" + std::to_string(first + i));
    if (is_hash) words.push_back(Number(1000));
  }
  return words;
}

/// Many writes of one kind, as one MSET or as a transaction.
RandomCommands::Words RandomCommands::Many() {
  const uint64_t kind = random_.Below(4);
  const uint64_t count = keys_ / (kind < 2 ? 1 : 4);
  const uint64_t first = random_.Below(keys_);
  Words set = {"MSET"};
  for (uint64_t i = 0; i < count; ++i) {
    const std::string number = std::to_string((first + i) % keys_);
    if (kind < 2)
      set.insert(set.end(), {"key:" + number, Number(10)});
    else if (kind == 2)
      burst_.push_back({"APPEND", "key:" + number, "x"});
    else
      burst_.push_back(
          {"SESSION.PUT", Namespace(), "a-token-of-a-crowd-" + number + "----", User()});
  }
  if (kind < 2) return set;
  burst_.push_back({"EXEC"});
  return {"MULTI"};
}

// Sessions

const std::string& RandomCommands::Namespace() {
  return Chance(70) ? kNamespaces[0] : Any(kNamespaces);
}
const std::string& RandomCommands::User() { return Chance(60) ? kUsers[0] : Any(kUsers); }

std::string RandomCommands::OwnToken() { return "a-token-of-their-own-" + Number(8) + "-------"; }

std::string RandomCommands::Token() {
  if (tokens_.empty() || Chance(25)) return OwnToken();
  const uint64_t span = Chance(70) ? std::min<uint64_t>(tokens_.size(), 6) : tokens_.size();
  return tokens_[tokens_.size() - 1 - random_.Below(span)];
}

void RandomCommands::AddPairs(Words& words, const char* option) {
  if (Chance(40)) return;
  const uint64_t pairs = 1 + random_.Below(3);
  words.insert(words.end(), {option, std::to_string(pairs)});
  for (uint64_t i = 0; i < pairs; ++i) {
    words.push_back(kNames[i]);
    words.push_back(Value());
  }
}

void RandomCommands::AddSpans(Words& words) {
  if (Chance(50)) words.insert(words.end(), {"IDLE", std::to_string(1 + random_.Below(20))});
  if (Chance(20)) words.insert(words.end(), {"ABS", std::to_string(1 + random_.Below(60))});
}

void RandomCommands::AddCap(Words& words) {
  if (!Chance(15)) return;
  words.insert(words.end(),
               {"MAX", std::to_string(1 + random_.Below(5)), Chance(80) ? "EVICT" : "REJECT"});
}

RandomCommands::Words RandomCommands::MakeSession() {
  Words words;
  switch (random_.Below(7)) {
    case 6:
      words = {"SESSION.SAVE", Namespace(), Chance(80) ? Token() : Number(4)};
      if (Chance(70)) words.insert(words.end(), {"IDLE", std::to_string(1 + random_.Below(20))});
      if (Chance(20)) words.emplace_back(Chance(50) ? "REPLACE" : "RESTART");
      if (Chance(30)) words.insert(words.end(), {"ORDER", "1", Any(kNames)});
      if (Chance(50))
        words.insert(words.end(), {"USER", User()});
      else if (Chance(30))
        words.emplace_back("LOGOUT");
      break;
    case 0:
      words = {"SESSION.ANON", Namespace()};
      AddSpans(words);
      break;
    case 1:
    case 2:
      words = {"SESSION.PUT", Namespace(), OwnToken(), Chance(80) ? User() : ""};
      AddSpans(words);
      break;
    case 3:
      words = {"SESSION.ROTATE", Token()};
      if (Chance(40)) words.insert(words.end(), {"USER", User()});
      if (Chance(20)) words.emplace_back("REAUTH");
      if (Chance(30)) words.insert(words.end(), {"GRACE", Number(4000)});
      if (Chance(30)) words.insert(words.end(), {"TO", OwnToken()});
      if (Chance(10)) words.insert(words.end(), {"IFVER", Number(4)});
      AddCap(words);
      if (Chance(70)) return words;
      AddSpans(words);
      break;
    default:
      words = {"SESSION.CREATE", Namespace(), User()};
      AddSpans(words);
      AddCap(words);
  }
  AddPairs(words, "META");
  AddPairs(words, "FIELDS");
  return words;
}

RandomCommands::Words RandomCommands::UseSession() {
  Words words;
  switch (random_.Below(7)) {
    case 0:
      return {"SESSION.INCR", Token(), Any(kNames), Number(10)};
    case 1:
      return {"SESSION.TOUCH", Token(), "IDLE", std::to_string(1 + random_.Below(20))};
    case 2:
    case 3:
      return {"SESSION.GET", Token()};
    case 4:
      return {Chance(70) ? "SESSION.LIST" : "SESSION.ENDED", Namespace(), User()};
    default:
      words = {"SESSION.SET", Token()};
      if (Chance(30)) words.insert(words.end(), {"DEL", "1", Any(kNames)});
      if (Chance(10)) words.emplace_back("LOGOUT");
      if (Chance(15)) AddSpans(words);
      AddPairs(words, "META");
      AddPairs(words, "FIELDS");
      return words;
  }
}

RandomCommands::Words RandomCommands::EndSessions() {
  switch (random_.Below(12)) {
    case 0:
      return {"SESSION.REVOKEALL", Namespace()};
    case 1:
    case 2:
      return {"SESSION.REVOKE", Namespace(), User(), "ALL"};
    case 3:
      return {"SESSION.REVOKE", Namespace(), User(), "ALL", "EXCEPT", Token()};
    case 4:
    case 5:
      if (handles_.empty()) return {"SESSION.DESTROY", Token()};
      return {"SESSION.REVOKE", Namespace(), User(),
              "HANDLE",         "1",         handles_[random_.Below(handles_.size())]};
    case 6:
      return {"SESSION.DESTROY", Token(), Token()};
    default:
      return {"SESSION.DESTROY", Token()};
  }
}

RandomCommands::Words RandomCommands::Policy() {
  Words words = {"SESSION.POLICY", Namespace(), "SET"};
  switch (random_.Below(8)) {
    case 0:
      words.insert(words.end(), {"tombstone", Number(30), "history", Number(60)});
      break;
    case 1:
      words.insert(words.end(),
                   {"quantum-ms", Number(3000), "max-sessions", Chance(50) ? "0" : Number(60),
                    "max-memory", Chance(50) ? "0" : Number(20'000)});
      break;
    case 2:
      words.insert(words.end(), {"max", Number(6), "on-limit", Chance(50) ? "evict" : "reject"});
      break;
    case 3:
      words.insert(words.end(), {"on-reuse", Chance(50) ? "count" : "revoke", "grace-ms",
                                 Number(2000), "repeat-rotation", Chance(50) ? "yes" : "no"});
      break;
    case 4:
      if (Chance(50))
        return {words[0], words[1], words[2], "preset", Any({"none", "aal2", "aal3"})};
      words.insert(words.end(), {"idle", std::to_string(1 + random_.Below(60)), "strict-login",
                                 Chance(50) ? "yes" : "no"});
      break;
    default:
      words.insert(
          words.end(),
          {"ack", Any({"server", "memory", "os", "disk", "replicas 1", "replicas 1", "replicas 2"}),
           "ack-timeout-ms", std::to_string(1 + random_.Below(2000))});
  }
  return words;
}

}  // namespace cloakroom
