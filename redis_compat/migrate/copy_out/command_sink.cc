#include "redis_compat/migrate/copy_out/command_sink.h"

#include <algorithm>

#include "redis_compat/resp/command_text.h"
#include "store/base/check.h"
#include "store/base/format.h"
#include "store/collections/stream_value.h"
#include "store/rdb/rdb_format.h"
#include "store/rdb/rdb_session.h"
#include "store/rdb/redis_form.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

CommandSink::CommandSink(const Keyspace& keys, uint32_t first_db, TimeMs now, TimeMs wall_offset_ms,
                         Target target)
    : keys_(keys),
      first_db_(first_db),
      now_(now),
      wall_offset_ms_(wall_offset_ms),
      target_(target) {
  if (!target_.is_cluster) AppendCommand(text_, {"MULTI"});
}

void CommandSink::Add(std::initializer_list<std::string_view> args) {
  AppendCommand(text_, args);
  ++commands_;
}

void CommandSink::Select(uint32_t db) {
  if (db_ == db) return;
  db_ = db;
  Add({"SELECT", std::to_string(first_db_ + db)});
}

void CommandSink::BeginMany(std::string_view command, std::string_view key) {
  many_.clear();
  many_args_ = 0;
  AddArg(command);
  AddArg(key);
}

void CommandSink::AddArg(std::string_view arg) {
  AppendArg(many_, arg);
  ++many_args_;
}

/// Ends the command, or drops it if it has no arguments after the key.
void CommandSink::EndMany() {
  if (many_args_ <= 2) return;
  AppendFormat(text_, "*{}\r\n", many_args_);
  text_ += many_;
  ++commands_;
}

/// Sends the expiry as a relative TTL, because the target's clock may differ from ours.
void CommandSink::Expire(std::string_view key, TimeMs deadline) {
  if (deadline != kNoDeadline) Add({"PEXPIRE", key, std::to_string(deadline - now_)});
}

void CommandSink::FlushDb(uint32_t db) {
  Select(db);
  Add({"FLUSHDB", "ASYNC"});
}

void CommandSink::Delete(uint32_t db, std::string_view key) {
  Select(db);
  Add({"DEL", key});
}

void CommandSink::PutString(uint32_t db, const Entry& entry) {
  Select(db);
  Add({"SET", entry.key(), entry.value()});
  Expire(entry.key(), entry.deadline());
}

void CommandSink::WillAmend(uint32_t db, const Entry& entry) {
  Select(db);
  std::string name = StatePart{.db = db, .key = entry.key()}.Name();
  if (std::ranges::find(guards_, name, &Guard::name) != guards_.end()) return;
  guards_.push_back({commands_, std::move(name)});
  Add({"EXISTS", entry.key()});
  if (entry.deadline() == kNoDeadline)
    Add({"PERSIST", entry.key()});
  else
    Expire(entry.key(), entry.deadline());
}

void CommandSink::PutBytes(uint32_t db, std::string_view key, uint64_t offset,
                           std::string_view bytes, TimeMs deadline) {
  Select(db);
  Add({"SETRANGE", key, std::to_string(offset), bytes});
  Expire(key, deadline);
}

void CommandSink::BeginElements(uint32_t db, const Entry& entry) {
  Select(db);
  collection_ = &entry;
  elements_at_ = text_.size();
  timed_.Clear();
  BeginMany(RedisFormOf(entry.type()).put_command(), entry.key());
}

size_t CommandSink::AddElement(const Element& element) {
  const RedisForm& form = RedisFormOf(collection_->type());
  const bool is_stream = collection_->type() == ValueType::kStream;
  if (is_stream && GroupElement::IsName(element.name))
    PutGroupElement(GroupElement::Of(element.name, element.value));
  else if (is_stream && StreamId::Of(element.name) == kZeroStreamId)
    SetStreamHead(StreamHead::Of(element.value));
  else
    form.ForEachString(element, [this](std::string_view arg) { AddArg(arg); });
  if (is_stream) {  // XADD takes only one entry
    EndMany();
    BeginMany(form.put_command(), collection_->key());
  }
  if (element.deadline != kNoDeadline) timed_.Add({element.name, {}, element.deadline});
  return text_.size() - elements_at_ + many_.size();
}

void CommandSink::EndElements(TimeMs deadline) {
  constexpr TimeMs kClockSlackMs = 86'400'000;
  const std::string_view key = collection_->key();
  EndMany();
  Expire(key, deadline);
  const TimeMs left_max = kRedisFieldDeadlineMax - ToWall(now_, wall_offset_ms_) - kClockSlackMs;
  for (const Element& field : timed_.View())
    Add({kExpireFieldCommand, key, std::to_string(std::min(field.deadline - now_, left_max)),
         "FIELDS", "1", field.name});
}

void CommandSink::RemoveElement(uint32_t db, const Entry& entry, std::string_view name) {
  Select(db);
  const std::string_view key = entry.key();
  if (entry.type() != ValueType::kStream)
    return Add({RedisFormOf(entry.type()).remove_command(), key, name});
  const GroupElement named = GroupElement::Named(name);
  switch (named.kind) {
    case GroupElement::Kind::kGroup:
      return Add({"XGROUP", "DESTROY", key, named.group});
    case GroupElement::Kind::kConsumer:
      return Add({"XGROUP", "DELCONSUMER", key, named.group, named.consumer});
    case GroupElement::Kind::kPending:
      return Add({"XACK", key, named.group, StreamIdText(named.id).view()});
  }
}

// Redis inserts and removes list elements by value, not by index. Elements to be removed are
// therefore first overwritten with a unique placeholder.
void CommandSink::SpliceList(uint32_t db, std::string_view key, size_t index, size_t removed,
                             std::span<const std::string_view> elements) {
  Select(db);
  if (removed == 0) {
    BeginMany("LPUSH", key);
    for (size_t i = elements.size(); i-- > 0;) AddArg(elements[i]);
    return EndMany();
  }
  const std::string gap = fmt::format("{}:gap:{}", kCopyMarker, now_);
  const size_t replaced = std::min(removed, elements.size());
  if (elements.size() > removed) {
    Add({"LSET", key, std::to_string(index), gap});
    for (const std::string_view element : elements.first(elements.size() - removed))
      Add({"LINSERT", key, "BEFORE", gap, element});
    index += elements.size() - removed;
  }
  for (const std::string_view element : elements.last(replaced))
    Add({"LSET", key, std::to_string(index++), element});
  for (size_t i = replaced; i < removed; ++i) Add({"LSET", key, std::to_string(index++), gap});
  if (removed > replaced) Add({"LREM", key, std::to_string(removed - replaced), gap});
}

void CommandSink::TrimList(uint32_t db, std::string_view key, size_t first, size_t kept) {
  Select(db);
  Add({"LTRIM", key, std::to_string(first), std::to_string(first + kept - 1)});
}

void CommandSink::CutStream(uint32_t db, std::string_view key, StreamId trimmed,
                            std::span<const StreamId> ids) {
  Select(db);
  if (trimmed == kStreamIdMax)
    Add({"XTRIM", key, "MAXLEN", "0"});
  else if (trimmed != kZeroStreamId)
    Add({"XTRIM", key, "MINID", StreamIdText(trimmed.Next()).view()});
  BeginMany("XDEL", key);
  for (const StreamId id : ids) AddArg(StreamIdText(id).view());
  EndMany();
}

void CommandSink::SetStreamHead(const StreamHead& head) {
  const std::string_view key = collection_->key();
  // Redis creates a stream only by adding a group, or an entry, which MAXLEN 0 removes again.
  if (const StreamView stream(collection_); stream.size() + stream.groups().size() == 0)
    Add({"XADD", key, "MAXLEN", "0", "0-1", "", ""});
  const StreamIdText last(head.last);
  if (target_.is_before_redis7) return Add({"XSETID", key, last.view()});
  Add({"XSETID", key, last.view(), "ENTRIESADDED", std::to_string(head.added), "MAXDELETEDID",
       StreamIdText(head.max_deleted).view()});
}

// No command sets the times of a consumer, so in the copy they begin when it arrives.
void CommandSink::PutGroupElement(const GroupElement& element) {
  constexpr TimeMs kIdleMaxMs = TimeMs{1} << 40;  // Redis ignores a delivery before 1970
  const std::string_view key = collection_->key();
  const StreamIdText id(element.id);
  switch (element.kind) {
    case GroupElement::Kind::kGroup:
      return Add({"XGROUP", "CREATE", key, element.group, id.view(), "MKSTREAM"});
    case GroupElement::Kind::kConsumer:
      return Add({"XGROUP", "CREATECONSUMER", key, element.group, element.consumer});
    case GroupElement::Kind::kPending:
      return Add({"XCLAIM", key, element.group, element.consumer, "0", id.view(), "IDLE",
                  std::to_string(std::clamp<TimeMs>(now_ - element.time, 0, kIdleMaxMs)),
                  "RETRYCOUNT", std::to_string(element.count), "FORCE", "JUSTID"});
  }
}

void CommandSink::MoveGroup(uint32_t db, std::string_view key, const GroupElement& group) {
  Select(db);
  const StreamIdText last(group.id);
  if (target_.is_before_redis7) return Add({"XGROUP", "SETID", key, group.group, last.view()});
  Add({"XGROUP", "SETID", key, group.group, last.view(), "ENTRIESREAD",
       std::to_string(group.count)});
}

// Sends a session as a hash. As in an RDB export, a plain key with the same name in database 0
// takes precedence.
void CommandSink::PutSessionPart(const StatePart& part) {
  // Parts other than sessions occur only when whole slots are copied between shards.
  CHECK(part.kind == StatePart::Kind::kSession);
  const SessionKey session = SessionKey::FromBytes(part.key);
  const std::string key = RdbSessionKey(session);
  if (keys_.Find(0, keys_.Ref(key), now_) != nullptr) return;
  Delete(0, key);
  const SessionSpace::Found found = keys_.sessions().Find(session, now_);
  if (found.state != SessionSpace::TokenState::kLive || found.old_token) return;
  BeginMany("HSET", key);
  ForEachColumn(found.view.ShownAt(now_), keys_.sessions().NamespaceOf(found.view), wall_offset_ms_,
                [this](std::string_view name, std::string_view value) {
                  AddArg(name);
                  AddArg(value);
                });
  EndMany();
  Expire(key, found.view.deadline());
}

void CommandSink::Finish(std::string_view marker) {
  Select(0);
  if (marker.empty())
    Add({"DEL", kCopyMarker});
  else
    Add({"SET", kCopyMarker, marker});
  if (target_.is_cluster)
    Add({"CLUSTER", "EPOCHS"});
  else
    AppendCommand(text_, {"EXEC"});
}

}  // namespace cloakroom
