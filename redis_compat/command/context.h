#pragma once

#include <optional>
#include <string_view>

#include "redis_compat/command/client_state.h"
#include "redis_compat/command/key_event_list.h"
#include "redis_compat/command/registry.h"
#include "store/base/result.h"
#include "store/keyspace/keyspace.h"
#include "store/op/session_policy.h"
#include "store/op/write_batch.h"
#include "store/shard/shard.h"
#include "store/table/entry.h"

namespace cloakroom {

struct ServerControl;
class Executor;

/// Counters of lookups, for INFO stats.
struct LookupCounters {
  uint64_t hits = 0;
  uint64_t misses = 0;
  uint64_t payloads_read = 0;  // values that RESTORE has checked
};

/// What a handler works with. A handler reads `keys` and fills `batch`. It changes nothing else but
/// its client's state and, through `server`, what belongs to the process.
struct CommandContext {
  // An aggregate of this size would be zeroed first, which costs more than a small command. So the
  // constructor is written out.
  CommandContext(const Shard& its_shard, WriteBatch& its_batch, TimeMs its_now, TimeMs its_ahead_ms,
                 ClientState& its_client, Random& its_random, ServerControl& its_server,
                 Executor& its_executor, const Command& its_command, LookupCounters& its_lookups,
                 const KeyRef& its_first_key)
      : shard(its_shard),
        keys(its_shard.keys()),
        batch(its_batch),
        now(its_now),
        ahead_ms(its_ahead_ms),
        client(its_client),
        random(its_random),
        server(its_server),
        executor(its_executor),
        command(its_command),
        lookups(its_lookups),
        access(keys.access_clock()),
        first_key(its_first_key) {}

  const Shard& shard;
  const Keyspace& keys;
  WriteBatch& batch;
  /// Store time, the clock of all deadlines in the keyspace.
  const TimeMs now;
  /// Wall clock less store time. Clients send and receive wall clock times.
  const TimeMs ahead_ms;
  ClientState& client;
  Random& random;
  ServerControl& server;
  Executor& executor;
  const Command& command;
  LookupCounters& lookups;
  const AccessClock& access;
  /// The command's first key with its hash, if the turn has computed it. Ref() uses it.
  KeyRef first_key;
  /// The session key of the command's first token, or nullptr if the turn has not computed it.
  const SessionKey* first_token = nullptr;
  /// FLUSHALL SYNC sets this: the commit then frees at once what the command has set aside.
  /// Otherwise the sweep frees it in slices.
  bool free_at_once = false;
  /// How far this command's record must come before the reply leaves, if a namespace's policy says
  /// so. Without a value the server's own promise holds.
  std::optional<AckLevel> ack;
  /// The policy whose `ack replicas N` this command's reply waits for, or nullptr.
  const SessionPolicy* awaited = nullptr;
  /// Set by a handler whose row has no kEndsSessions, if this call is to wait as those do.
  bool ends_login = false;
  /// Set, with ends_login, by a handler that has called AckDemand::SetPolled. What a failed command
  /// has left there must not hold a later reply.
  bool is_polled = false;
  /// The access clock that RESTORE gives the first key after the commit.
  std::optional<uint32_t> restored_clock;
  /// Where the command's key events are collected, or nullptr if nobody listens.
  KeyEventList* events = nullptr;

  /// See Wait::Suspend.
  [[nodiscard]] tl::unexpected<Error> Suspend(const WaitReason& reason) const {
    return client.wait.Suspend(reason);
  }
  /// Suspends the command for a while, if nobody announces what it waits for.
  [[nodiscard]] tl::unexpected<Error> RetryAfter(TimeMs delay_ms) const {
    client.wait.until_ms = shard.steady() + delay_ms;
    return Suspend(await::Timeout{});
  }

  [[nodiscard]] uint32_t db() const { return client.db; }
  /// A time that the client has sent, in store time. For a client that decides expiry, none is
  /// past.
  [[nodiscard]] TimeMs FromWall(TimeMs wall) const {
    const TimeMs time = cloakroom::FromWall(wall, ahead_ms);
    return time <= now && client.origin.decides_expiry ? now + 1 : time;
  }
  [[nodiscard]] TimeMs ToWall(TimeMs time) const { return cloakroom::ToWall(time, ahead_ms); }

  /// `key` with its hash.
  [[nodiscard]] KeyRef Ref(std::string_view key) const {
    return key.data() == first_key.bytes.data() && key.size() == first_key.bytes.size()
               ? first_key
               : keys.Ref(key);
  }

  // Lookups. Each returns the live entry of `key`, or nullptr. They differ in their side effects:
  //
  //   FindForRead          counts a hit or miss | `keymiss` event | touches the access clock
  //   FindForWrite                                                | touches the access clock
  //   FindNoTouch          counts a hit or miss | `keymiss` event
  //   FindNoTouchNoEvent   counts a hit or miss
  //   FindNoEffects

  [[nodiscard]] const Entry* FindForRead(const KeyRef& key) { return Touched(FindNoTouch(key)); }
  [[nodiscard]] const Entry* FindForWrite(const KeyRef& key) const {
    return Touched(FindNoEffects(key));
  }
  [[nodiscard]] const Entry* FindNoTouch(const KeyRef& key) {
    const Entry* entry = FindNoTouchNoEvent(key);
    if (entry == nullptr) Notify(EventClass::kMiss, "keymiss", key.bytes);
    return entry;
  }
  [[nodiscard]] const Entry* FindNoTouchNoEvent(const KeyRef& key) {
    const Entry* entry = FindNoEffects(key);
    ++(entry != nullptr ? lookups.hits : lookups.misses);
    return entry;
  }
  [[nodiscard]] const Entry* FindNoEffects(const KeyRef& key) const {
    return keys.Find(client.db, key, now);
  }

  // Lookups of a given type. The value of their entry can be read: see Plain.
  //   errors  kWrongType  the entry has another type

  [[nodiscard]] Result<const Entry*> FindForRead(const KeyRef& key, ValueType type) {
    TRY(const Entry* const entry, Typed(FindForRead(key), type));
    return Plain(entry);
  }
  [[nodiscard]] Result<const Entry*> FindForWrite(const KeyRef& key, ValueType type) const {
    TRY(const Entry* const entry, Typed(FindForWrite(key), type));
    return Plain(entry);
  }
  /// An entry whose value can be read, as Keyspace::Plain gives it. nullptr stays nullptr.
  [[nodiscard]] const Entry* Plain(const Entry* entry) const {
    if (entry == nullptr || !entry->compressed()) [[likely]]
      return entry;
    NoteRead(*entry);
    return &keys.Plain(*entry);
  }
  /// Counts a read of a compressed value, unless the client has said CLIENT NO-TOUCH.
  void NoteRead(const Entry& entry) const {
    if (!client.options.no_touch) keys.NoteRead(client.db, entry);
  }

  /// Adds a key event, which is published after the commit. `event` is a static string.
  void Notify(EventClass type, std::string_view event, std::string_view key) const {
    if (events != nullptr) [[unlikely]]
      events->Add(type, event, client.db, key);
  }
  /// Adds the event `new` if `before`, the entry that the command has found, is nullptr.
  void NotifyNew(const KeyRef& key, const Entry* before) const {
    if (before == nullptr) Notify(EventClass::kNew, "new", key.bytes);
  }
  /// Adds the event `new` if there was no entry before, then `event`.
  void NotifyWrite(EventClass type, std::string_view event, const KeyRef& key,
                   const Entry* before) const {
    if (events == nullptr) [[likely]]
      return;
    NotifyNew(key, before);
    events->Add(type, event, client.db, key.bytes);
  }

  /// Notes in the entry's access clock that a command has used it. Eviction reads that clock.
  void Touch(const Entry& entry) const { access.Touch(entry, now, random); }
  /// Touches what stands at `key` before the command replaces it without a lookup. Only an access
  /// clock that counts uses needs this. One that keeps the last use learns it from the record.
  void TouchBeforeReplace(const KeyRef& key) const {
    if (access.counts_uses()) [[unlikely]]
      (void)FindForWrite(key);
  }
  /// Touches the entry, if there is one, unless the client has said CLIENT NO-TOUCH. Returns it.
  [[nodiscard]] const Entry* Touched(const Entry* entry) const {
    if (entry != nullptr && !client.options.no_touch) Touch(*entry);
    return entry;
  }

  [[nodiscard]] static Result<const Entry*> Typed(const Entry* entry, ValueType type) {
    if (entry != nullptr && entry->type() != type) [[unlikely]]
      return Fail(Code::kWrongType, "");
    return entry;
  }
};

}  // namespace cloakroom
