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
#include "store/sessions/session_extension.h"
#include "store/shard/shard.h"
#include "store/table/entry.h"

namespace cloakroom {

struct ServerControl;
class Executor;
class Services;

/// Lookup counters for INFO stats.
struct LookupCounters {
  uint64_t hits = 0;
  uint64_t misses = 0;
  uint64_t payloads_read = 0;  // values that RESTORE has checked
  uint64_t wrong_devices = 0;  // reads of a bound session without a valid device cookie
  uint64_t binding_offers = 0;
  uint64_t binding_registrations = 0;
};

/// The context of one handler call. A handler reads `keys` and fills `batch`. Apart from that, it
/// may change only its client's state and, through `server`, the state of the process.
struct CommandContext {
  // Explicit, because aggregate initialization would first zero the whole struct, which costs more
  // than a small command.
  CommandContext(const Shard& its_shard, WriteBatch& its_batch, TimeMs its_now,
                 TimeMs its_wall_offset_ms, ClientState& its_client, Random& its_random,
                 ServerControl& its_server, Executor& its_executor, Services& its_services,
                 const Command& its_command, LookupCounters& its_lookups,
                 const KeyRef& its_first_key)
      : shard(its_shard),
        keys(its_shard.keys()),
        batch(its_batch),
        now(its_now),
        wall_offset_ms(its_wall_offset_ms),
        client(its_client),
        random(its_random),
        server(its_server),
        executor(its_executor),
        services(its_services),
        command(its_command),
        lookups(its_lookups),
        access(keys.access_clock()),
        first_key(its_first_key) {}

  const Shard& shard;
  const Keyspace& keys;
  WriteBatch& batch;
  /// Store time, the clock of all deadlines in the keyspace.
  const TimeMs now;
  /// Wall clock minus store time. Clients send and receive wall-clock times.
  const TimeMs wall_offset_ms;
  ClientState& client;
  Random& random;
  ServerControl& server;
  Executor& executor;
  Services& services;
  const Command& command;
  LookupCounters& lookups;
  const AccessClock& access;
  /// The command's first key with its hash, if that was precomputed. Ref() uses it.
  KeyRef first_key;
  /// The session key of the command's first token, or nullptr if it was not precomputed.
  const SessionKey* first_token = nullptr;
  /// Set by FLUSHALL SYNC: free the flushed data right after the commit instead of incrementally.
  bool free_at_once = false;
  /// The batch enlarges nothing, so it is committed even if memory is full.
  bool needs_no_memory = false;
  /// How many batches like this one the command will commit. All must fit before the first does.
  uint32_t batches = 1;
  /// The durability level that a namespace's policy requires before the reply is sent. No value:
  /// the server's default level applies.
  std::optional<AckLevel> ack;
  /// The policy whose `ack replicas N` this command's reply waits for, or nullptr.
  const SessionPolicy* awaited = nullptr;
  /// Makes this call's reply wait as if the command had kEndsSessions.
  bool ends_login = false;
  /// Set together with `ends_login` by a handler that has called AckDemand::SetPolled. Without
  /// this flag, a delivery left over from a failed command could hold a later reply.
  bool is_polled = false;
  /// Set by a read whose batch has only the op with this effect.
  SessionExtension extension;
  /// The access clock that RESTORE gives the first key after the commit.
  std::optional<uint32_t> restored_clock;
  /// Called after the batch is committed. A command that takes several batches writes no reply
  /// until the last, and suspends itself here. So does one that commits before it waits for keys.
  void (*on_commit)(CommandContext& ctx, Args args) = nullptr;
  /// Collects the command's key events. nullptr: there are no subscribers.
  KeyEventList* events = nullptr;

  /// See Wait::Suspend.
  [[nodiscard]] tl::unexpected<Error> Suspend(const WaitReason& reason) const {
    return client.wait.Suspend(reason);
  }
  /// Suspends the command for `delay_ms`, to poll a condition that has no wake-up event.
  [[nodiscard]] tl::unexpected<Error> RetryAfter(TimeMs delay_ms) const {
    client.wait.until_ms = shard.steady() + delay_ms;
    return Suspend(await::Timeout{});
  }

  [[nodiscard]] uint32_t db() const { return client.db; }
  /// Converts a client's wall-clock time to store time. For a client with `decides_expiry`, the
  /// result is always in the future.
  [[nodiscard]] TimeMs FromWall(TimeMs wall) const {
    const TimeMs time = cloakroom::FromWall(wall, wall_offset_ms);
    return time <= now && client.origin.decides_expiry ? now + 1 : time;
  }
  [[nodiscard]] TimeMs ToWall(TimeMs time) const { return cloakroom::ToWall(time, wall_offset_ms); }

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

  // Typed lookups. They return the entry with its value decompressed: see Plain.
  //   errors  kWrongType  the entry has another type

  [[nodiscard]] Result<const Entry*> FindForRead(const KeyRef& key, ValueType type) {
    TRY(const Entry* const entry, Typed(FindForRead(key), type));
    return Plain(entry);
  }
  [[nodiscard]] Result<const Entry*> FindForWrite(const KeyRef& key, ValueType type) const {
    TRY(const Entry* const entry, Typed(FindForWrite(key), type));
    return Plain(entry);
  }
  /// Returns the entry with its value decompressed (see Keyspace::Plain), or nullptr for nullptr.
  [[nodiscard]] const Entry* Plain(const Entry* entry) const {
    if (entry == nullptr || !entry->compressed()) [[likely]]
      return entry;
    RecordRead(*entry);
    return &keys.Plain(*entry);
  }
  /// Counts a read of a compressed value, unless CLIENT NO-TOUCH is on.
  void RecordRead(const Entry& entry) const {
    if (!client.options.no_touch) keys.RecordRead(client.db, entry);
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

  /// Records a use in the entry's access clock, which eviction reads.
  void Touch(const Entry& entry) const { access.Touch(entry, now, random); }
  /// Touches the entry at `key` before the command overwrites it without a lookup. Only a clock
  /// that counts uses (LFU) needs this. An LRU clock is updated from the log record.
  void TouchBeforeReplace(const KeyRef& key) const {
    if (access.counts_uses()) [[unlikely]]
      (void)FindForWrite(key);
  }
  /// Touches the entry, if there is one, unless CLIENT NO-TOUCH is on. Returns `entry`.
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
