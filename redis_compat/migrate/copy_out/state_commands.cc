#include "redis_compat/migrate/copy_out/state_commands.h"

#include <algorithm>
#include <optional>

#include "redis_compat/migrate/command_text.h"
#include "store/base/format.h"
#include "store/collections/hash_value.h"
#include "store/collections/set_value.h"
#include "store/rdb/rdb_format.h"
#include "store/rdb/rdb_session.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

StateCommands::StateCommands(const Keyspace& keys, uint32_t first_db, TimeMs now, TimeMs ahead_ms,
                             bool to_cluster)
    : keys_(keys), first_db_(first_db), now_(now), ahead_ms_(ahead_ms), to_cluster_(to_cluster) {
  if (!to_cluster_) AppendCommand(text_, {"MULTI"});
}

void StateCommands::Add(std::initializer_list<std::string_view> words) {
  AppendCommand(text_, words);
  ++commands_;
}

void StateCommands::Select(uint32_t db) {
  if (db_ == db) return;
  db_ = db;
  Add({"SELECT", std::to_string(first_db_ + db)});
}

void StateCommands::BeginMany(std::string_view command, std::string_view key) {
  many_.clear();
  many_words_ = 0;
  AddWord(command);
  AddWord(key);
}

void StateCommands::AddWord(std::string_view word) {
  AppendWord(many_, word);
  ++many_words_;
}

/// Ends the command. Leaves it out if it has no words after the key.
void StateCommands::EndMany() {
  if (many_words_ <= 2) return;
  AppendFormat(text_, "*{}\r\n", many_words_);
  text_ += many_;
  ++commands_;
}

/// Sends the remaining time, because the other wall clock may differ from ours.
void StateCommands::Expire(std::string_view key, TimeMs deadline) {
  if (deadline != kNoDeadline) Add({"PEXPIRE", key, std::to_string(deadline - now_)});
}

void StateCommands::AddField(const Element& field) {
  AddWord(field.name);
  AddWord(field.value);
  if (field.deadline != kNoDeadline) timed_.push_back(field);
}

/// Sends the deadlines of the fields that AddField has got.
void StateCommands::ExpireFields(std::string_view key) {
  constexpr TimeMs kClockSlackMs = 86'400'000;
  const TimeMs left_max = kRedisFieldDeadlineMax - ToWall(now_, ahead_ms_) - kClockSlackMs;
  for (const Element& field : timed_)
    Add({kExpireFieldCommand, key, std::to_string(std::min(field.deadline - now_, left_max)),
         "FIELDS", "1", field.name});
  timed_.clear();
}

void StateCommands::FlushDb(uint32_t db) {
  Select(db);
  Add({"FLUSHDB", "ASYNC"});
}

void StateCommands::PutKey(uint32_t db, const Entry& stored) {
  const Entry& entry = keys_.Plain(stored);
  const std::string_view key = entry.key();
  if (db == 0 && key == kCopyMarker) return;
  Select(db);
  if (entry.type() == ValueType::kString) {
    Add({"SET", key, entry.value()});
    return Expire(key, entry.deadline());
  }
  Add({"DEL", key});
  if (entry.type() == ValueType::kHash) {
    BeginMany("HSET", key);
    HashForEach(entry, now_, [this](const Element& field) { AddField(field); });
  } else {
    BeginMany("SADD", key);
    SetForEach(entry, [this](std::string_view member) { AddWord(member); });
  }
  EndMany();
  Expire(key, entry.deadline());
  ExpireFields(key);
}

// As in a dump file, a key of database 0 that has the session's name takes precedence.
void StateCommands::PutSession(const SessionView& session) {
  const std::string key = RdbSessionKey(SessionKey::FromBytes(session.key));
  if (keys_.Find(0, keys_.Ref(key), now_) != nullptr) return;
  Select(0);
  Add({"DEL", key});
  BeginMany("HSET", key);
  ForEachColumn(session, keys_.sessions().NamespaceOf(session), ahead_ms_,
                [this](std::string_view name, std::string_view value) {
                  AddWord(name);
                  AddWord(value);
                });
  EndMany();
  Expire(key, session.deadline());
}

bool StateCommands::Put(const StatePart& part) {
  if (part.kind == StatePart::Kind::kSession) {
    const SessionKey key = SessionKey::FromBytes(part.key);
    const SessionSpace::Found found = keys_.sessions().Find(key, now_);
    if (found.state == SessionSpace::TokenState::kLive && !found.old_token) {
      PutSession(found.view);
    } else if (const std::string name = RdbSessionKey(key);
               keys_.Find(0, keys_.Ref(name), now_) == nullptr) {
      Select(0);
      Add({"DEL", name});
    }
    return true;
  }
  const Entry* const entry = keys_.Find(part.db, keys_.Ref(part.key), now_);
  if (entry == nullptr) {
    if (part.db == 0 && part.key == kCopyMarker) return true;
    Select(part.db);
    Add({"DEL", part.key});
    return true;
  }
  const bool large = IsSentInParts(*entry);
  if (!large)
    PutKey(part.db, *entry);
  else if (part.kind != StatePart::Kind::kKey)
    PutChanged(part, *entry);
  else
    return false;
  return true;
}

void StateCommands::GuardKey(const StatePart& part, const Entry& entry) {
  Select(part.db);
  std::string name = StatePart{.db = part.db, .key = part.key}.Name();
  if (std::any_of(guards_.begin(), guards_.end(),
                  [&name](const Guard& guard) { return guard.name == name; }))
    return;
  guards_.push_back({commands_, std::move(name)});
  Add({"EXISTS", part.key});
  if (entry.deadline() == kNoDeadline)
    Add({"PERSIST", part.key});
  else
    Expire(part.key, entry.deadline());
}

void StateCommands::PutChanged(const StatePart& part, const Entry& entry) {
  GuardKey(part, entry);
  if (part.kind == StatePart::Kind::kElement) return PutElement(part, entry);
  if (part.kind != StatePart::Kind::kBytes || entry.type() != ValueType::kString) return;
  const std::string_view value = entry.value();
  if (part.offset >= value.size()) return;  // the string was replaced, and is listed again
  Add({"SETRANGE", part.key, std::to_string(part.offset),
       value.substr(part.offset, part.size_bytes)});
}

void StateCommands::PutElement(const StatePart& part, const Entry& entry) {
  if (entry.type() == ValueType::kHash) {
    const std::optional<Element> field = HashFind(entry, part.element, now_);
    if (!field) return Add({"HDEL", part.key, part.element});
    BeginMany("HSET", part.key);
    AddField(*field);
    EndMany();
    ExpireFields(part.key);
  } else if (entry.type() == ValueType::kSet) {
    Add({SetContains(entry, part.element) ? "SADD" : "SREM", part.key, part.element});
  }
}

bool StateCommands::PutPiece(const StatePart& part, Progress& progress) {
  const Entry* const entry = keys_.Find(part.db, keys_.Ref(part.key), now_);
  if (entry == nullptr || !IsSentInParts(*entry)) return Put(part);
  if (!progress.begun) {
    progress = {.begun = true, .type = entry->type()};
    Select(part.db);
    Add({"DEL", part.key});
  } else if (entry->type() != progress.type) {
    return true;
  } else {
    GuardKey(part, *entry);
  }
  const bool first = progress.at == 0;
  if (entry->type() == ValueType::kString) {
    const std::string_view value = entry->value();
    if (progress.at >= value.size()) return true;
    const std::string_view piece = value.substr(progress.at, kPieceBytes);
    Add({"SETRANGE", part.key, std::to_string(progress.at), piece});
    progress.at += piece.size();
    if (progress.at == value.size()) progress.at = 0;
  } else {
    const bool hash = entry->type() == ValueType::kHash;
    BeginMany(hash ? "HSET" : "SADD", part.key);
    do {
      progress.at =
          hash ? HashScan(*entry, now_, progress.at,
                          [this](const Element& field) { AddField(field); })
               : SetScan(*entry, progress.at, [this](std::string_view member) { AddWord(member); });
    } while (progress.at != 0 && many_.size() < kPieceBytes);
    EndMany();
  }
  if (first) Expire(part.key, entry->deadline());
  ExpireFields(part.key);
  return progress.at == 0;
}

void StateCommands::Finish(std::string_view marker) {
  Select(0);
  if (marker.empty())
    Add({"DEL", kCopyMarker});
  else
    Add({"SET", kCopyMarker, marker});
  if (to_cluster_)
    Add({"CLUSTER", "EPOCHS"});
  else
    AppendCommand(text_, {"EXEC"});
}

}  // namespace cloakroom
