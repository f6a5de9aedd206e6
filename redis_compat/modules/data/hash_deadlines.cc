// The hash field expiration commands of Redis 8.

#include <algorithm>
#include <optional>

#include "redis_compat/command/context.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/field_options.h"
#include "store/collections/hash_value.h"
#include "store/operations/data/hash.h"
#include "store/operations/data/hash_deadline.h"

namespace cloakroom {
namespace {

/// Emits the keyspace events for `changes`. `changed` is the event to use when a field's expiry
/// time has changed.
void NotifyFields(const CommandContext& ctx, const KeyRef& key, const FieldChanges& changes,
                  std::string_view changed) {
  if (changes.changed) ctx.Notify(EventClass::kHash, changed, key.bytes);
  if (changes.deleted) ctx.Notify(EventClass::kHash, "hdel", key.bytes);
  if (changes.key_ends) ctx.Notify(EventClass::kGeneric, "del", key.bytes);
}

void ReplyChanges(const FieldChanges& changes, Reply& reply) {
  reply.Array(changes.each.size());
  for (const FieldChange change : changes.each) reply.Integer(static_cast<int64_t>(change));
}

/// Writes the values that `fields` had before `changes`.
void ReplyValues(const CommandContext& ctx, const Entry* entry,
                 std::span<const std::string_view> fields, const FieldChanges& changes,
                 Reply& reply) {
  reply.Array(fields.size());
  for (size_t i = 0; i < fields.size(); ++i) {
    const bool absent =
        entry == nullptr || (!changes.each.empty() && changes.each[i] == FieldChange::kNoField);
    const auto value = absent ? std::nullopt : HashGet(*entry, fields[i], ctx.now);
    if (value)
      reply.Bulk(*value);
    else
      reply.Null();
  }
}

/// HEXPIRE key time [NX | XX | GT | LT] FIELDS count field ... -> a status code for each field (see
/// FieldChange). Also handles HPEXPIRE, HEXPIREAT and HPEXPIREAT.
template <ExpiryUnit kUnit>
Result<void> HExpire(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kHash));
  TRY(const FieldOptions options, ParseHExpire(ctx, args, kUnit));
  const FieldChanges changes =
      ExpireFields({ctx.db(), key, entry}, options.fields, options.deadline.value_or(1),
                   options.rule, ctx.now, ctx.batch);
  ReplyChanges(changes, reply);
  NotifyFields(ctx, key, changes, "hexpire");
  return {};
}

/// HPERSIST key FIELDS count field ... -> for each field, 1 if its expiry was removed, -1 if it had
/// none, or -2 if it is missing.
Result<void> HPersist(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kHash));
  TRY(const auto fields, ParseFields(args));
  const FieldChanges changes = PersistFields({ctx.db(), key, entry}, fields, ctx.now, ctx.batch);
  ReplyChanges(changes, reply);
  NotifyFields(ctx, key, changes, "hpersist");
  return {};
}

/// HTTL key FIELDS count field ... -> each field's TTL, -1 if it has no expiry, or -2 if it is
/// missing. Also handles HPTTL, HEXPIRETIME and HPEXPIRETIME. Seconds are rounded up.
template <ExpiryUnit kUnit>
Result<void> HTtl(CommandContext& ctx, Args args, Reply& reply) {
  constexpr bool kRelative = kUnit == ExpiryUnit::kSeconds || kUnit == ExpiryUnit::kMillis;
  constexpr bool kInSeconds = kUnit == ExpiryUnit::kSeconds || kUnit == ExpiryUnit::kUnixSeconds;
  TRY(const Entry* entry, ctx.FindForRead(ctx.Ref(args[1]), ValueType::kHash));
  TRY(const auto fields, ParseFields(args));
  reply.Array(fields.size());
  for (const std::string_view name : fields) {
    const auto field = entry == nullptr ? std::nullopt : HashFind(*entry, name, ctx.now);
    if (!field || field->deadline == kNoDeadline) {
      reply.Integer(field ? -1 : -2);
      continue;
    }
    const int64_t ms = kRelative ? field->deadline - ctx.now : ctx.ToWall(field->deadline);
    reply.Integer(kInSeconds ? (ms + 999) / 1000 : ms);
  }
  return {};
}

/// HGETDEL key FIELDS count field ... -> each field's value or nil. Deletes the fields.
Result<void> HGetDel(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kHash));
  TRY(const auto fields, ParseFields(args));
  const FieldChanges changes =
      ExpireFields({ctx.db(), key, entry}, fields, ctx.now, {}, ctx.now, ctx.batch);
  ReplyValues(ctx, entry, fields, changes, reply);
  NotifyFields(ctx, key, changes, {});
  return {};
}

/// HGETEX key [EX | PX | EXAT | PXAT time | PERSIST] FIELDS count field ... -> a value or nil for
/// each field.
Result<void> HGetEx(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kHash));
  TRY(const FieldOptions options, ParseHGetEx(ctx, args));
  const LocatedKey at{ctx.db(), key, entry};
  FieldChanges changes;
  if (options.deadline)
    changes = ExpireFields(at, options.fields, *options.deadline, {}, ctx.now, ctx.batch);
  else if (options.persist)
    changes = PersistFields(at, options.fields, ctx.now, ctx.batch);
  ReplyValues(ctx, entry, options.fields, changes, reply);
  NotifyFields(ctx, key, changes, options.persist ? "hpersist" : "hexpire");
  return {};
}

/// Whether NX, XX, FNX and FXX let HSETEX set its fields.
bool MaySetFields(const FieldOptions& options, const Entry* entry, TimeMs now) {
  if (entry == nullptr) return !options.only_old_key && !options.only_old_fields;
  if (options.only_new_key) return false;
  if (!options.only_new_fields && !options.only_old_fields) return true;
  for (size_t i = 0; i < options.fields.size(); i += 2)
    if (HashFind(*entry, options.fields[i], now).has_value() != options.only_old_fields)
      return false;
  return true;
}

/// HSETEX key [options] FIELDS count field value ... -> 1 if the fields were set, else 0.
Result<void> HSetEx(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const FieldOptions options, ParseHSetEx(ctx, args));
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kHash));
  if (!MaySetFields(options, entry, ctx.now)) return reply.Integer(0);
  const LocatedKey at{ctx.db(), key, entry};
  FieldChanges changes;
  if (options.deadline)
    changes = SetExpiringFields(at, options.fields, *options.deadline, ctx.now, ctx.batch);
  else if (options.keep_deadlines)
    ReplaceValues(at, options.fields, ctx.now, ctx.batch);
  else
    ctx.batch.HashSet(at.db, key, options.fields);
  ctx.NotifyNew(key, entry);
  reply.Integer(1);
  ctx.Notify(EventClass::kHash, "hset", key.bytes);
  NotifyFields(ctx, key, changes, "hexpire");
  return {};
}

constexpr uint64_t kFieldWrite = kWrite | kFast;
constexpr uint64_t kFieldRead = kReadonly | kFast;
constexpr std::string_view kFieldsSyntax = "key FIELDS numfields field [field ...]";

// Command table columns: name, arity, flags, keys, ACL categories, group, first version, summary,
// syntax, handler.
constexpr CommandSpec kHashDeadlines[] = {
    {"hexpire", -6, kFieldWrite, kFirstKey.As("RW update"), "hash", "hash", "7.4.0",
     "Sets the number of seconds until fields expire",
     "key seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
     HExpire<ExpiryUnit::kSeconds>},
    {"hpexpire", -6, kFieldWrite, kFirstKey.As("RW update"), "hash", "hash", "7.4.0",
     "Sets the number of milliseconds until fields expire",
     "key milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
     HExpire<ExpiryUnit::kMillis>},
    {"hexpireat", -6, kFieldWrite, kFirstKey.As("RW update"), "hash", "hash", "7.4.0",
     "Sets the second at which fields expire",
     "key unix-time-seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
     HExpire<ExpiryUnit::kUnixSeconds>},
    {"hpexpireat", -6, kFieldWrite, kFirstKey.As("RW update"), "hash", "hash", "7.4.0",
     "Sets the millisecond at which fields expire",
     "key unix-time-milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
     HExpire<ExpiryUnit::kUnixMillis>},
    {"hpersist", -5, kFieldWrite, kFirstKey.As("RW update"), "hash", "hash", "7.4.0",
     "Removes the expiry of fields", kFieldsSyntax, HPersist},
    {"httl", -5, kFieldRead, kFirstKey, "hash", "hash", "7.4.0",
     "Returns how many seconds fields have left", kFieldsSyntax, HTtl<ExpiryUnit::kSeconds>,
     kTipVaries},
    {"hpttl", -5, kFieldRead, kFirstKey, "hash", "hash", "7.4.0",
     "Returns how many milliseconds fields have left", kFieldsSyntax, HTtl<ExpiryUnit::kMillis>,
     kTipVaries},
    {"hexpiretime", -5, kFieldRead, kFirstKey, "hash", "hash", "7.4.0",
     "Returns the second at which fields expire", kFieldsSyntax, HTtl<ExpiryUnit::kUnixSeconds>},
    {"hpexpiretime", -5, kFieldRead, kFirstKey, "hash", "hash", "7.4.0",
     "Returns the millisecond at which fields expire", kFieldsSyntax,
     HTtl<ExpiryUnit::kUnixMillis>},
    {"hgetdel", -5, kFieldWrite, kFirstKey.As("RW access delete"), "hash", "hash", "8.0.0",
     "Returns the values of fields, and deletes them", kFieldsSyntax, HGetDel},
    {"hgetex", -5, kFieldWrite, kFirstKey, "hash", "hash", "8.0.0",
     "Returns the values of fields, and sets or removes their expiry",
     "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | "
     "PERSIST] FIELDS numfields field [field ...]",
     HGetEx},
    {"hsetex", -6, kFieldWrite | kDenyOom, kFirstKey.As("RW update"), "hash", "hash", "8.0.0",
     "Sets fields of a hash with an expiry",
     "key [NX | XX] [FNX | FXX] [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT "
     "unix-time-milliseconds | KEEPTTL] FIELDS numfields field value [field value ...]",
     HSetEx},
};

}  // namespace

void RegisterHashDeadlines(Registry& registry) { registry.Add(kHashDeadlines); }

}  // namespace cloakroom
