// Commands that set or delete strings under a condition, as in Redis 8.4 and Valkey 9.

#include <limits>
#include <optional>
#include <vector>

#include "redis_compat/command/context.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/key_args.h"
#include "redis_compat/modules/data/set_options.h"
#include "store/base/number.h"
#include "store/operations/data/distinct.h"
#include "store/operations/data/string.h"

namespace cloakroom {
namespace {

/// Returns the arguments of MSETEX up to its last key-value pair, without the options.
Result<Args> WithoutOptions(Args args) {
  int64_t pairs = 0;
  if (args.size() < 2 || !ParseInteger(args[1], pairs) || pairs < 1 ||
      pairs > std::numeric_limits<int32_t>::max())
    return Fail(Code::kInvalid, "invalid numkeys value");
  const size_t size = 2 + 2 * static_cast<size_t>(pairs);
  if (size > args.size()) return Fail(Code::kInvalid, "wrong number of key-value pairs");
  return Args(args.all().first(size));
}

bool FindMSetExKeys(Args args, std::vector<size_t>& keys) {
  const Result<Args> pairs = WithoutOptions(args);
  for (size_t i = 2; pairs && i < pairs->size(); i += 2) keys.push_back(i);
  return pairs.has_value();
}

/// Whether NX or XX holds for all keys.
bool MaySetAll(const CommandContext& ctx, Args pairs, const SetOptions& options) {
  if (!options.only_absent && !options.only_present) return true;
  bool may = true;
  ForEachKey(ctx, pairs, 2, 2, [&](const KeyRef& key, size_t) {
    may = may && (ctx.FindNoEffects(key) != nullptr) == options.only_present;
  });
  return may;
}

/// MSETEX numkeys key value [key value ...] [NX | XX] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL]
/// -> 1, or 0 if the condition is false for any key.
Result<void> MSetEx(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Args pairs, WithoutOptions(args));
  TRY(const SetOptions options, ParseSetOptions(args, pairs.size(), SetOptionsOf::kMSetEx));
  TimeMs deadline = kNoDeadline;
  if (options.unit != ExpiryUnit::kNone) {
    TRY(deadline, ParseDeadline(ctx, args, options.expiry_arg, options.unit));
  }
  if (!MaySetAll(ctx, pairs, options)) return reply.Integer(0);
  const bool past = deadline != kNoDeadline && deadline <= ctx.now;
  FirstOccurrences occurrences(pairs.From(2), 2, ctx.Ref(args[2]).position.hash);
  ForEachKey(ctx, pairs, 2, 2, [&](const KeyRef& key, size_t i) {
    const Entry* const entry = ctx.FindForWrite(key);
    const bool first = occurrences.IsFirst(i - 2);
    const bool keeps = options.keep_deadline && entry != nullptr;
    if (first || !past)
      SetString({ctx.db(), key, entry}, args[i + 1], keeps ? entry->deadline() : deadline, ctx.now,
                ctx.batch);
    if (first) ctx.NotifyNew(key, entry);
    if (deadline != kNoDeadline) ctx.Notify(EventClass::kGeneric, "expire", key.bytes);
    ctx.Notify(EventClass::kString, "set", key.bytes);
    if (first && past) ctx.Notify(EventClass::kExpired, "expired", key.bytes);
  });
  return reply.Integer(1);
}

Result<void> DeleteIf(CommandContext& ctx, const KeyRef& key, bool deletes, Reply& reply) {
  if (!deletes) return reply.Integer(0);
  ctx.batch.Delete(ctx.db(), key);
  ctx.Notify(EventClass::kGeneric, "del", key.bytes);
  return reply.Integer(1);
}

/// DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest] -> 1 if the key was deleted,
/// else 0.
Result<void> DelEx(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  if (args.size() == 2) return DeleteIf(ctx, key, ctx.FindNoEffects(key) != nullptr, reply);
  if (args.size() != 4)
    return Fail(Code::kInvalid, "wrong number of arguments for 'delex' command");
  const Entry* const entry = ctx.FindForRead(key);
  if (entry == nullptr) return reply.Integer(0);
  if (entry->type() != ValueType::kString)
    return Fail(Code::kInvalid, "Key should be of string type if conditions are specified");
  const std::optional<ValueCondition> condition = ValueCondition::Parse(args, 2);
  if (!condition) return Fail(Code::kInvalid, "Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
  TRY(const bool holds, condition->HoldsFor(ctx.Plain(entry)->value()));
  return DeleteIf(ctx, key, holds, reply);
}

/// DELIFEQ key value -> 1 if the key had this value and was deleted, else 0.
Result<void> DelIfEq(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kString));
  return DeleteIf(ctx, key, entry != nullptr && entry->value() == args[2], reply);
}

/// DIGEST key -> the digest of the value, or nil.
Result<void> Digest(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ctx.FindForRead(ctx.Ref(args[1]), ValueType::kString));
  return entry == nullptr ? reply.Null() : reply.Bulk(ValueDigest(entry->value()));
}

// Command table columns: name, arity, flags, keys, ACL categories, group, first version, summary,
// syntax, handler.
constexpr CommandSpec kConditionalStrings[] = {
    {"delex", -2, kWrite | kFast, kFirstKey, "string", "string", "8.4.0",
     "Deletes a key, if its value meets a condition",
     "key [IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest | IFDNE ifdne-digest]", DelEx},
    {"delifeq", 3, kWrite | kFast, kFirstKey, "string", "string", "9.0.0",
     "Deletes a string, if it has a given value", "key value", DelIfEq},
    {"digest", 2, kReadonly | kFast, kFirstKey, "string", "string", "8.4.0",
     "Returns the hash of a string, for IFDEQ and IFDNE", "key", Digest},
    {.name = "msetex",
     .arity = -4,
     .flags = kWrite | kDenyOom | kMovableKeys,
     .keys =
         {.first = 2, .last = 2, .step = 1, .use = "OW update", .count_arg = 1, .counted_step = 2},
     .categories = "string",
     .group = "string",
     .since = "8.4.0",
     .summary = "Sets several strings with one expiry",
     .syntax = "numkeys key value [key value ...] [NX | XX] [EX seconds | PX milliseconds | "
               "EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL]",
     .handler = MSetEx,
     .find_keys = FindMSetExKeys},
};

}  // namespace

void RegisterConditionalStrings(Registry& registry) { registry.Add(kConditionalStrings); }

}  // namespace cloakroom
