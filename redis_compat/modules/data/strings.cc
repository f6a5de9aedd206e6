#include <limits>
#include <string>

#include "redis_compat/command/context.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/key_args.h"
#include "redis_compat/modules/data/set_options.h"
#include "redis_compat/modules/data/string_limit.h"
#include "redis_compat/modules/data/sum_errors.h"
#include "redis_compat/routing/merge.h"
#include "redis_compat/routing/split.h"
#include "store/base/number.h"
#include "store/operations/data/distinct.h"
#include "store/operations/data/string.h"

namespace cloakroom {
namespace {

/// Makes `bytes` of a stored string the whole reply. A long one is not copied, unless the reply is
/// part of another, is too large for the client, or would hold a much larger value in memory.
Result<void> ReplyStored(CommandContext& ctx, const Entry& entry, std::string_view bytes,
                         Reply& reply) {
  if (!entry.is_shared()) [[likely]]
    return reply.Bulk(bytes);
  constexpr size_t kFrameBytesMax = 16;
  const ClientState& client = ctx.client;
  const bool is_whole =
      client.connection != nullptr && !client.origin.is_script && !client.multi.in_exec;
  if (!is_whole || reply.place() + bytes.size() + kFrameBytesMax > reply.bytes_max() ||
      bytes.size() < entry.value_size() / 2)
    return reply.Bulk(bytes);
  ctx.executor.stored_reply().value = SharedBytes::Of(*entry.shared(), bytes);
  return {};
}

/// Makes the value of `entry`, or nil, the whole reply.
Result<void> ReplyStored(CommandContext& ctx, const Entry* entry, Reply& reply) {
  return entry == nullptr ? reply.Null() : ReplyStored(ctx, *entry, entry->value(), reply);
}

/// GET key -> the value, or nil.
Result<void> Get(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ctx.FindForRead(ctx.Ref(args[1]), ValueType::kString));
  return ReplyStored(ctx, entry, reply);
}

/// Emits the keyspace events for a SET that skipped the key lookup.
void NotifySetUnseen(const CommandContext& ctx, const KeyRef& key) {
  if (ctx.events != nullptr) [[unlikely]]
    ctx.NotifyWrite(EventClass::kString, "set", key, ctx.FindNoEffects(key));
}

/// Whether SET may replace `entry`, which is nullptr if the key does not exist.
Result<bool> MaySet(const CommandContext& ctx, const SetOptions& options, const Entry* entry) {
  if (entry == nullptr)
    return !options.only_present && !(options.condition && options.condition->equal);
  if (options.only_absent || !options.condition) return !options.only_absent;
  TRY_VOID(CommandContext::Typed(entry, ValueType::kString));
  return options.condition->HoldsFor(ctx.Plain(entry)->value());
}

/// SET with options. The old value is looked up only if an option needs it.
Result<void> SetWithOptions(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const SetOptions options, ParseSetOptions(args, 3, SetOptionsOf::kSet));
  TimeMs deadline = kNoDeadline;
  if (options.unit != ExpiryUnit::kNone) {
    TRY(deadline, ParseDeadline(ctx, args, options.expiry_arg, options.unit));
  }
  const KeyRef key = ctx.Ref(args[1]);
  const bool look = options.get || options.only_absent || options.only_present ||
                    options.keep_deadline || options.condition ||
                    (deadline != kNoDeadline && deadline <= ctx.now);
  const Entry* entry = nullptr;
  if (options.get) {
    TRY(entry, ctx.FindForRead(key, ValueType::kString));
    TRY_VOID(ReplyStored(ctx, entry, reply));
  } else if (look) {
    entry = ctx.FindForWrite(key);
  } else {
    ctx.TouchBeforeReplace(key);
  }
  if (look) {
    TRY(const bool may, MaySet(ctx, options, entry));
    if (!may) return options.get ? Result<void>() : reply.Null();
  }

  if (options.keep_deadline && entry != nullptr) deadline = entry->deadline();
  SetString({ctx.db(), key, entry}, args[2], deadline, ctx.now, ctx.batch);
  if (ctx.events != nullptr) [[unlikely]] {
    ctx.NotifyWrite(EventClass::kString, "set", key, look ? entry : ctx.FindNoEffects(key));
    if (options.unit != ExpiryUnit::kNone) ctx.Notify(EventClass::kGeneric, "expire", key.bytes);
    if (deadline != kNoDeadline && deadline <= ctx.now)
      ctx.Notify(EventClass::kExpired, "expired", key.bytes);
  }
  return options.get ? Result<void>() : reply.Ok();
}

/// SET key value [NX | XX | IFEQ value | IFNE value | IFDEQ digest | IFDNE digest] [GET]
/// [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL] -> OK, nil, or with GET the old value.
Result<void> Set(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() > 3) return SetWithOptions(ctx, args, reply);
  const KeyRef key = ctx.Ref(args[1]);
  ctx.TouchBeforeReplace(key);
  ctx.batch.PutString(ctx.db(), key, args[2], kNoDeadline);
  NotifySetUnseen(ctx, key);
  return reply.Ok();
}

Result<void> SetWithExpiry(CommandContext& ctx, Args args, ExpiryUnit unit, Reply& reply) {
  TRY(const TimeMs deadline, ParseDeadline(ctx, args, 2, unit));
  const KeyRef key = ctx.Ref(args[1]);
  ctx.TouchBeforeReplace(key);
  ctx.batch.PutString(ctx.db(), key, args[3], StorableDeadline(deadline));
  NotifySetUnseen(ctx, key);
  ctx.Notify(EventClass::kGeneric, "expire", key.bytes);
  return reply.Ok();
}

/// SETEX key seconds value -> OK.
Result<void> SetEx(CommandContext& ctx, Args args, Reply& reply) {
  return SetWithExpiry(ctx, args, ExpiryUnit::kSeconds, reply);
}

/// PSETEX key milliseconds value -> OK.
Result<void> PSetEx(CommandContext& ctx, Args args, Reply& reply) {
  return SetWithExpiry(ctx, args, ExpiryUnit::kMillis, reply);
}

/// SETNX key value -> 1, or 0 if the key exists.
Result<void> SetNx(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  if (ctx.FindForWrite(key) != nullptr) return reply.Integer(0);
  ctx.batch.PutString(ctx.db(), key, args[2], kNoDeadline);
  ctx.NotifyWrite(EventClass::kString, "set", key, nullptr);
  return reply.Integer(1);
}

/// GETSET key value -> the old value, or nil.
Result<void> GetSet(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForRead(key, ValueType::kString));
  ctx.batch.PutString(ctx.db(), key, args[2], kNoDeadline);
  TRY_VOID(ReplyStored(ctx, entry, reply));
  ctx.NotifyWrite(EventClass::kString, "set", key, entry);
  return {};
}

/// GETDEL key -> the deleted value, or nil.
Result<void> GetDel(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForRead(key, ValueType::kString));
  if (entry == nullptr) return reply.Null();
  ctx.batch.Delete(ctx.db(), key);
  TRY_VOID(ReplyStored(ctx, entry, reply));
  ctx.Notify(EventClass::kGeneric, "del", key.bytes);
  return {};
}

/// GETEX key [EX s | PX ms | EXAT s | PXAT ms | PERSIST] -> the value, or nil.
Result<void> GetEx(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const SetOptions options, ParseSetOptions(args, 2, SetOptionsOf::kGetEx));
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForRead(key, ValueType::kString));
  if (entry == nullptr) return reply.Null();
  TRY_VOID(ReplyStored(ctx, entry, reply));
  const LocatedKey found{ctx.db(), key, entry};
  if (options.persist) {
    if (PersistKey(found, ctx.batch)) ctx.Notify(EventClass::kGeneric, "persist", key.bytes);
  } else if (options.unit != ExpiryUnit::kNone) {
    TRY(const TimeMs deadline, ParseDeadline(ctx, args, options.expiry_arg, options.unit));
    ExpireKey(found, deadline, DeadlineRule{}, ctx.now, ctx.batch);
    ctx.Notify(EventClass::kGeneric, deadline <= ctx.now ? "del" : "expire", key.bytes);
  }
  return {};
}

/// MGET key [key ...] -> the values; nil for a missing key or another type.
Result<void> MGet(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(reply.Array(args.size() - 1));
  ForEachKey(ctx, args, 1, 1, [&](const KeyRef& key, size_t) {
    const Entry* entry = ctx.FindForRead(key);
    const bool is_string = entry != nullptr && entry->type() == ValueType::kString;
    static_cast<void>(is_string ? reply.Bulk(ctx.Plain(entry)->value()) : reply.Null());
  });
  return {};
}

Result<void> NeedPairs(const CommandContext& ctx, Args args) {
  if (args.size() % 2 == 1) return {};
  return Fail(Code::kInvalid, "wrong number of arguments for '{}' command", ctx.command.full_name);
}

/// Emits the keyspace events for MSET. A repeated key gets only one `new` event.
void NotifyPairs(const CommandContext& ctx, Args args) {
  FirstOccurrences occurrences(args.From(1), 2, ctx.Ref(args[1]).position.hash);
  for (size_t i = 1; i < args.size(); i += 2) {
    const KeyRef key = ctx.Ref(args[i]);
    if (occurrences.IsFirst(i - 1) && ctx.FindNoEffects(key) == nullptr)
      ctx.Notify(EventClass::kNew, "new", key.bytes);
    ctx.Notify(EventClass::kString, "set", key.bytes);
  }
}

void SetKeyPairs(CommandContext& ctx, Args args) {
  ForEachKey(ctx, args, 1, 2, [&](const KeyRef& key, size_t i) {
    ctx.TouchBeforeReplace(key);
    ctx.batch.PutString(ctx.db(), key, args[i + 1], kNoDeadline);
  });
  if (ctx.events != nullptr) [[unlikely]]
    NotifyPairs(ctx, args);
}

/// MSET key value [key value ...] -> OK.
Result<void> MSet(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(NeedPairs(ctx, args));
  SetKeyPairs(ctx, args);
  return reply.Ok();
}

/// MSETNX key value [key value ...] -> 1, or 0 if any of the keys exists.
Result<void> MSetNx(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(NeedPairs(ctx, args));
  bool any = false;
  ForEachKey(ctx, args, 1, 2,
             [&](const KeyRef& key, size_t) { any = any || ctx.FindForWrite(key) != nullptr; });
  if (any) return reply.Integer(0);
  SetKeyPairs(ctx, args);
  return reply.Integer(1);
}

/// APPEND key value -> the new length.
Result<void> Append(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kString));
  const uint64_t size = entry == nullptr ? 0 : entry->value_size();
  const uint64_t length_max = LengthMax(ctx, size + args[2].size());
  TRY(const uint64_t length, AppendString({ctx.db(), key, entry}, args[2], length_max, ctx.batch));
  ctx.NotifyWrite(EventClass::kString, "append", key, entry);
  return reply.Integer(static_cast<int64_t>(length));
}

/// SETRANGE key offset value -> the new length.
Result<void> SetRange(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const int64_t offset, args.Integer(2));
  if (offset < 0) return Fail(Code::kOutOfRange, "offset is out of range");
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kString));
  const auto from = static_cast<uint64_t>(offset);
  const uint64_t length_max = LengthMax(ctx, from + args[3].size());
  TRY(const uint64_t length,
      WriteString({ctx.db(), key, entry}, from, args[3], length_max, ctx.batch));
  if (!args[3].empty()) ctx.NotifyWrite(EventClass::kString, "setrange", key, entry);
  return reply.Integer(static_cast<int64_t>(length));
}

/// GETRANGE key start end -> the substring. SUBSTR is the command's old name.
Result<void> GetRange(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const int64_t first, args.Integer(2));
  TRY(const int64_t last, args.Integer(3));
  TRY(const Entry* entry, ctx.FindForRead(ctx.Ref(args[1]), ValueType::kString));
  if (entry == nullptr) return reply.Bulk({});
  return ReplyStored(ctx, *entry, StringRange(entry->value(), first, last), reply);
}

/// STRLEN key -> the number of bytes, 0 if there is none.
Result<void> StrLen(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry,
      CommandContext::Typed(ctx.FindForRead(ctx.Ref(args[1])), ValueType::kString));
  return reply.Integer(entry == nullptr ? 0 : entry->plain_size());
}

Result<void> Add(CommandContext& ctx, std::string_view name, int64_t by, Reply& reply) {
  const KeyRef key = ctx.Ref(name);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kString));
  TRY(const int64_t sum,
      WithRedisError(IncrementString({ctx.db(), key, entry}, by, ctx.batch), kIntegerErrors));
  ctx.NotifyWrite(EventClass::kString, "incrby", key, entry);
  return reply.Integer(sum);
}

/// INCR key -> the new value.
Result<void> Incr(CommandContext& ctx, Args args, Reply& reply) {
  return Add(ctx, args[1], 1, reply);
}

/// DECR key -> the new value.
Result<void> Decr(CommandContext& ctx, Args args, Reply& reply) {
  return Add(ctx, args[1], -1, reply);
}

/// INCRBY key increment -> the new value.
Result<void> IncrBy(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const int64_t by, args.Integer(2));
  return Add(ctx, args[1], by, reply);
}

/// DECRBY key decrement -> the new value.
Result<void> DecrBy(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const int64_t by, args.Integer(2));
  if (by == std::numeric_limits<int64_t>::min())
    return Fail(Code::kOutOfRange, "decrement would overflow");
  return Add(ctx, args[1], -by, reply);
}

/// INCRBYFLOAT key increment -> the new value, as a string.
Result<void> IncrByFloat(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kString));
  long double by = 0;
  if (!ParseLongDouble(args[2], by)) return Fail(Code::kInvalid, "value is not a valid float");
  TRY(const std::string sum,
      WithRedisError(IncrementStringFloat({ctx.db(), key, entry}, by, ctx.batch), kFloatErrors));
  ctx.NotifyWrite(EventClass::kString, "incrbyfloat", key, entry);
  return reply.Bulk(sum);
}

std::string_view KeyUseOfSet(Args args) {
  return args.Has(3, "GET") ? "RW access update" : "OW update";
}

/// Builds the worst-case write of APPEND, because the value may grow before the command runs.
void PossibleAppend(CommandContext& ctx, Args args, bool /*done*/) {
  ctx.batch.Clear();
  ctx.batch.AppendString(ctx.db(), ctx.Ref(args[1]), 0, args[2]);
}

constexpr KeyRange kKeyOfSet{1, 1, 1, "RW access update variable_flags", "", KeyUseOfSet};
constexpr uint64_t kStore = kWrite | kDenyOom;

// Command table columns: name, arity, flags, keys, ACL categories, group, first version, summary,
// syntax, handler.
constexpr CommandSpec kStrings[] = {
    {.name = "append",
     .arity = 3,
     .flags = kStore | kFast,
     .keys = kFirstKey.As("RW insert"),
     .categories = "string",
     .group = "string",
     .since = "2.0.0",
     .summary = "Appends to a string, or creates it",
     .syntax = "key value",
     .handler = Append,
     .possible_ops = PossibleAppend},
    {"decr", 2, kStore | kFast, kFirstKey, "string", "string", "1.0.0",
     "Subtracts one from an integer", "key", Decr},
    {"decrby", 3, kStore | kFast, kFirstKey, "string", "string", "1.0.0",
     "Subtracts from an integer", "key decrement", DecrBy},
    {"get", 2, kReadonly | kFast, kFirstKey, "string", "string", "1.0.0", "Reads a string", "key",
     Get},
    {"getdel", 2, kWrite | kFast, kFirstKey.As("RW access delete"), "string", "string", "6.2.0",
     "Reads a string and deletes it", "key", GetDel},
    {"getex", -2, kWrite | kFast, kFirstKey, "string", "string", "6.2.0",
     "Reads a string and sets or clears its expiry",
     "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | "
     "PERSIST]",
     GetEx},
    {"getrange", 4, kReadonly, kFirstKey, "string", "string", "2.4.0", "Reads a part of a string",
     "key start end", GetRange},
    {"getset", 3, kStore | kFast, kFirstKey, "string", "string", "1.0.0",
     "Sets a string and returns the old value", "key value", GetSet},
    {"incr", 2, kStore | kFast, kFirstKey, "string", "string", "1.0.0", "Adds one to an integer",
     "key", Incr},
    {"incrby", 3, kStore | kFast, kFirstKey, "string", "string", "1.0.0", "Adds to an integer",
     "key increment", IncrBy},
    {"incrbyfloat", 3, kStore | kFast | kFloatIncrement, kFirstKey, "string", "string", "2.6.0",
     "Adds to a floating-point number", "key increment", IncrByFloat},
    {"mget",
     -2,
     kReadonly | kFast,
     KeyRange{1, -1, 1},
     "string",
     "string",
     "1.0.0",
     "Reads several strings",
     "key [key ...]",
     MGet,
     "request_policy:multi_shard",
     {.split = SplitBySlot, .merge = MergeByKeys}},
    {"mset", -3, kStore, KeyRange{1, -1, 2, "OW update"}, "string", "string", "1.0.1",
     "Sets several strings", "key value [key value ...]", MSet,
     "request_policy:multi_shard response_policy:all_succeeded", kSplitByKeys},
    {"msetnx", -3, kStore, KeyRange{1, -1, 2, "OW insert"}, "string", "string", "1.0.1",
     "Sets several strings, but only if none of the keys exists", "key value [key value ...]",
     MSetNx, "request_policy:multi_shard response_policy:agg_min"},
    {"psetex", 4, kStore, kFirstKey.As("OW update"), "string", "string", "2.6.0",
     "Sets a string that expires after some milliseconds", "key milliseconds value", PSetEx},
    {"set", -3, kStore, kKeyOfSet, "string", "string", "1.0.0",
     "Sets a string, and replaces a value of any type",
     "key value [NX | XX | IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest | "
     "IFDNE ifdne-digest] [GET] [EX seconds | PX milliseconds | EXAT unix-time-seconds | "
     "PXAT unix-time-milliseconds | KEEPTTL]",
     Set},
    {"setex", 4, kStore, kFirstKey.As("OW update"), "string", "string", "2.0.0",
     "Sets a string that expires after some seconds", "key seconds value", SetEx},
    {"setnx", 3, kStore | kFast, kFirstKey.As("OW insert"), "string", "string", "1.0.0",
     "Sets a string, but only if the key does not exist", "key value", SetNx},
    {"setrange", 4, kStore, kFirstKey.As("RW update"), "string", "string", "2.2.0",
     "Overwrites a part of a string", "key offset value", SetRange},
    {"strlen", 2, kReadonly | kFast, kFirstKey.As("RO"), "string", "string", "2.2.0",
     "Counts the bytes of a string", "key", StrLen},
    {"substr", 4, kReadonly, kFirstKey, "string", "string", "1.0.0", "Reads a part of a string",
     "key start end", GetRange},
};

}  // namespace

void RegisterStrings(Registry& registry) { registry.Add(kStrings); }

}  // namespace cloakroom
