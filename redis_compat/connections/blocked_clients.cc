#include "redis_compat/connections/blocked_clients.h"

#include <algorithm>
#include <utility>

#include "redis_compat/command/blocking.h"
#include "redis_compat/connections/client_greeting.h"
#include "redis_compat/resp/command_text.h"
#include "store/base/coding.h"
#include "store/collections/stream_value.h"
#include "store/collections/value_types.h"

namespace cloakroom {
namespace {

std::string_view KeyOfLine(std::string_view name) {
  return name.substr(sizeof(uint32_t) + sizeof(ValueType));
}

bool IsLineOfStream(std::string_view name) {
  return static_cast<ValueType>(name[sizeof(uint32_t)]) == ValueType::kStream;
}

/// Whether `entry` is a stream whose consumer group `name` has nothing to deliver.
bool IsCaughtUp(const Entry* entry, std::string_view name) {
  if (entry == nullptr || entry->type() != ValueType::kStream) return false;
  const StreamView stream(entry);
  const StreamGroup* const group = stream.groups().Find(name);
  return group != nullptr && group->last() >= stream.head().last;
}

bool CanRunNow(const Connection& blocked) {
  return blocked.queue == Connection::Queue::kSuspended ||
         blocked.queue == Connection::Queue::kFresh;
}

/// Appends the kAmendment that replaces the last of `args` with `pinned`.
void AppendAmendment(std::string& out, Args args, const std::vector<std::string>& pinned) {
  std::string removed;
  std::string appended;
  for (const std::string_view arg : args.all().last(pinned.size())) AppendArg(removed, arg);
  for (const std::string& arg : pinned) AppendArg(appended, arg);
  out += kAmendment;
  AppendInt<uint64_t>(out, removed.size());
  AppendInt<uint64_t>(out, appended.size());
  out += appended;
}

}  // namespace

BlockedClients::BlockedClients(Dispatcher& dispatcher, Waiters& suspended, ConnectionQueues& queues,
                               ReplyWriter& replies)
    : shard_(dispatcher.shard()),
      meter_(dispatcher.meter()),
      suspended_(suspended),
      queues_(queues),
      replies_(replies),
      lines_(0, KeyedHash{shard_.keys().hash_seed()}) {}

BlockedClients::~BlockedClients() {
  if (!waiters_.empty()) shard_.keys().RemoveChangeObserver(*this);
}

const std::string& BlockedClients::NameOf(uint32_t db, ValueType type, std::string_view key) {
  name_.clear();
  AppendInt(name_, db);
  name_ += static_cast<char>(type);
  return name_ += key;
}

/// Whether no client waits for the key of the line `name` to have another type.
bool BlockedClients::IsOnlyLineOfKey(std::string_view name) {
  for (size_t type = 0; type < kValueTypesMax; ++type) {
    if (!awaited_types_[type] || static_cast<char>(type) == name[sizeof(uint32_t)]) continue;
    const auto db = LoadInt<uint32_t>(name.data());
    if (lines_.contains(NameOf(db, static_cast<ValueType>(type), KeyOfLine(name)))) return false;
  }
  return true;
}

void BlockedClients::Suspend(Connection& connection, const Command* command, Args args,
                             size_t bytes, Queue queue) {
  ClientState& client = connection.client;
  if (client.wait.pop_stage() == Wait::Pop::kNone && command != nullptr &&
      MayBlock(*command->spec, args) && !client.multi.is_open)
    client.wait.pop().stage = Wait::Pop::kNotRun;
  // A client that has disconnected must not hold its connection for replicas that never come. It
  // may have closed only its own side, so it still gets a short wait and a reply.
  constexpr TimeMs kGoneWaitMs = 1000;
  const auto* const event = std::get_if<await::Event>(&client.wait.reason);
  if (connection.peer_ended && event != nullptr && *event == await::Event::kAcknowledged)
    client.wait.until_ms = std::min(client.wait.until_ms, shard_.steady() + kGoneWaitMs);
  const bool on_keys = client.wait.pop_stage() == Wait::Pop::kOnKeys && queue == Queue::kSuspended;
  if (queue == Queue::kSuspended)
    suspended_.Suspend(connection);
  else
    queues_.Suspend(connection, queue);
  if (client.wait.pop_stage() != Wait::Pop::kNone && connection.peer_ended)
    return CloseGone(connection);
  if (!on_keys) return;
  Add(connection, args);
  client.wait.pop().request_bytes = bytes;
  // A forwarding node sends another request after a blocking command only to cancel the wait.
  const bool is_recalled = client.origin.is_forwarded && connection.input().size() > bytes;
  const TimeMs until_ms = client.wait.until_ms;
  if (is_recalled || (until_ms != kNoDeadline && until_ms <= shard_.steady()))
    Unblock(connection, false);
}

void BlockedClients::Unblock(Connection& connection, bool with_error) {
  ClientState& client = connection.client;
  Remove(connection);
  client.usage.last_active_ms = shard_.steady();
  if (with_error) meter_.CountError(kUnblockedReply);
  const std::string_view null = client.protocol == 3 ? "_\r\n" : "*-1\r\n";
  if (client.options.reply_mode == ReplyMode::kOn)
    connection.output.Writer(replies_.pool()) += with_error ? kUnblockedReply : null;
  if (client.options.reply_mode == ReplyMode::kSkip) client.options.reply_mode = ReplyMode::kOn;
  replies_.NeedsFlush(connection);
  connection.ParseAgain();
  connection.Skip(client.wait.pop().request_bytes);
  client.wait.End();
  suspended_.Forget(connection);
  queues_.Resume(connection);
}

void BlockedClients::CloseGone(Connection& connection) {
  if (connection.client.wait.pop_stage() >= Wait::Pop::kForwarded) return queues_.Close(connection);
  Remove(connection);
  replies_.CloseAfterReply(connection);
}

/// Adds a client to the wait queue of each key that it blocks on, unless it is already queued.
void BlockedClients::Add(Connection& connection, Args args) {
  // A lower bound on the memory per key, because clients that wait for the same key share one list.
  constexpr size_t kBytesPerKey = 64;
  if (waiters_.empty()) shard_.keys().AddChangeObserver(*this);
  const auto [at, is_new] = waiters_.try_emplace(&connection);
  if (!is_new) return;
  ClientState& client = connection.client;
  const Wait::Pop& pop = client.wait.pop();
  awaited_types_[static_cast<size_t>(pop.type)] = true;
  if (pop.group_arg != 0) at->second.group = args[pop.group_arg];
  if (pop.pinned_args != nullptr) {
    connection.blocked_bytes += kBytesPerKey * pop.pinned_args->size();
    if (client.origin.is_forwarded)
      AppendAmendment(connection.output.Writer(replies_.pool()), args, *pop.pinned_args);
  }
  for (const std::string_view key : args.all().subspan(pop.first_key, pop.keys)) {
    Lines::value_type& line = *lines_.try_emplace(NameOf(client.db, pop.type, key)).first;
    if (line.second.clients.empty() && IsOnlyLineOfKey(line.first)) ++key_count_;
    if (pop.group_arg != 0 && !std::exchange(line.second.has_groups, true)) ++group_lines_;
    std::list<Connection*>& clients = line.second.clients;
    // Skip a key that appears twice in the command.
    if (!clients.empty() && clients.back() == &connection) continue;
    at->second.places.emplace_back(&line, clients.insert(clients.end(), &connection));
    connection.blocked_bytes += kBytesPerKey + key.size();
  }
}

void BlockedClients::Remove(Connection& connection) {
  const auto at = waiters_.find(&connection);
  if (at == waiters_.end()) return;
  for (const auto& [line, place] : at->second.places) {
    const bool was_first = place == line->second.clients.begin();
    line->second.clients.erase(place);
    if (line->second.clients.empty()) {
      if (IsOnlyLineOfKey(line->first)) --key_count_;
      if (line->second.has_groups) --group_lines_;
      lines_.erase(lines_.find(line->first));
    } else if (was_first && !IsLineOfStream(line->first)) {
      // Recheck the key: it may have elements, and the removed client may have held up its queue.
      MarkReady(*line);
    }
  }
  connection.blocked_bytes = 0;
  waiters_.erase(at);
  if (waiters_.empty()) shard_.keys().RemoveChangeObserver(*this);
}

// Detecting keys that can unblock a waiting client.

void BlockedClients::WillApply(const Op& op) {
  if (IsGroupOp(op.kind)) {
    if (op.kind == OpKind::kGroupRemove && group_lines_ > 0 &&
        GroupElement::Named(ElementReader(op.payload).Next()).kind == GroupElement::Kind::kGroup)
      MarkGroupsGone(op.db, op.key);
  } else if (const std::optional<CollectionOp> edit = CollectionOpOf(op.kind)) {
    if (edit->effect == CollectionOp::Effect::kPut) MarkReady(op.db, edit->type, op.key);
  } else if (op.kind == OpKind::kRename || op.kind == OpKind::kCopy) {
    for (size_t type = 0; type < kValueTypesMax; ++type)
      MarkReady(op.db2, static_cast<ValueType>(type), op.key2);
    if (op.kind == OpKind::kRename) MarkGroupsGone(op.db, op.key);
  } else if (op.kind == OpKind::kDelete || op.kind == OpKind::kPutString ||
             op.kind == OpKind::kPutText) {
    MarkGroupsGone(op.db, op.key);
  } else if (op.kind == OpKind::kSwapDb || op.kind == OpKind::kFlushDb ||
             op.kind == OpKind::kFlushAll) {
    MarkAllReady();
  }
}

/// Lets the consumers that wait for `key` find out whether their group still exists.
void BlockedClients::MarkGroupsGone(uint32_t db, std::string_view key) {
  if (group_lines_ > 0) MarkReady(db, ValueType::kStream, key);
}

void BlockedClients::MarkAllReady() {
  for (Lines::value_type& line : lines_) MarkReady(line);
}

void BlockedClients::MarkReady(uint32_t db, ValueType type, std::string_view key) {
  if (!awaited_types_[static_cast<size_t>(type)]) return;
  const auto line = lines_.find(NameOf(db, type, key));
  if (line != lines_.end()) MarkReady(*line);
}

void BlockedClients::MarkReady(Lines::value_type& line) {
  if (!std::exchange(line.second.is_ready, true)) ready_.push_back(line.first);
}

void BlockedClients::Serve(Run run) {
  for (; !ready_.empty(); ready_.pop_front()) {
    const std::string& name = ready_.front();
    auto line = lines_.find(name);
    if (line == lines_.end()) continue;
    if (IsLineOfStream(name))
      ServeAll(name, {line->second.clients.begin(), line->second.clients.end()}, run);
    else
      ServeInOrder(name, run);
    line = lines_.find(name);
    if (line != lines_.end()) line->second.is_ready = false;
  }
}

/// Retries every client that is blocked on a stream, because each may wait for a different id or
/// group. Once a group has delivered the new entries, its other consumers are passed over.
void BlockedClients::ServeAll(std::string_view name, const std::vector<Connection*>& readers,
                              Run run) {
  const Keyspace& keys = shard_.keys();
  const auto db = LoadInt<uint32_t>(name.data());
  const KeyRef key = keys.Ref(KeyOfLine(name));
  for (Connection* const reader : readers) {
    const auto waiter = waiters_.find(reader);
    if (waiter == waiters_.end() || !CanRunNow(*reader)) continue;
    const std::optional<std::string>& group = waiter->second.group;
    if (!group || !IsCaughtUp(keys.Find(db, key, shard_.now()), *group)) run(*reader, key.bytes);
  }
}

/// Serves a key's blocked clients in order. Stops when there is nothing to pop, or when the first
/// client's command has to be retried later.
void BlockedClients::ServeInOrder(const std::string& name, Run run) {
  const Keyspace& keys = shard_.keys();
  const auto db = LoadInt<uint32_t>(name.data());
  const auto type = static_cast<ValueType>(name[sizeof db]);
  const KeyRef key = keys.Ref(KeyOfLine(name));
  const Connection* last = nullptr;
  for (auto line = lines_.find(name); line != lines_.end(); line = lines_.find(name)) {
    Connection& first = *line->second.clients.front();
    const Entry* const entry = keys.Find(db, key, shard_.now());
    if (first.queue == Queue::kClosing || first.queue == Queue::kClosed)
      Remove(first);
    else if (entry != nullptr && entry->type() == type && CanRunNow(first) &&
             std::exchange(last, &first) != &first)
      run(first, key.bytes);
    else
      return;
  }
}

}  // namespace cloakroom
