#include <limits>

#include "redis_compat/command/context.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/set_options.h"
#include "store/operations/data/key.h"

namespace cloakroom {
namespace {

/// Parses [NX | XX | GT | LT ...], which begin at args[3].
Result<DeadlineRule> ParseDeadlineRule(Args args) {
  DeadlineRule rule;
  for (size_t i = 3; i < args.size(); ++i) {
    if (args.Is(i, "NX")) {
      rule.only_without = true;
    } else if (args.Is(i, "XX")) {
      rule.only_with = true;
    } else if (args.Is(i, "GT")) {
      rule.only_later = true;
    } else if (args.Is(i, "LT")) {
      rule.only_earlier = true;
    } else {
      return Fail(Code::kInvalid, "Unsupported option {}", args[i]);
    }
  }
  if (rule.only_without && (rule.only_with || rule.only_later || rule.only_earlier)) {
    return Fail(Code::kInvalid, "NX and XX, GT or LT options at the same time are not compatible");
  }
  if (rule.only_later && rule.only_earlier)
    return Fail(Code::kInvalid, "GT and LT options at the same time are not compatible");
  return rule;
}

/// Whether a time is relative to now or to the Unix epoch.
enum class From : uint8_t { kNow, k1970 };

/// Implements EXPIRE, PEXPIRE, EXPIREAT and PEXPIREAT. A time in the past deletes the key.
/// `unit_ms` is the unit of the time argument, in milliseconds.
Result<void> SetExpiry(CommandContext& ctx, Args args, From from, int64_t unit_ms, Reply& reply) {
  TRY(const DeadlineRule rule, ParseDeadlineRule(args));
  TRY(int64_t when, args.Integer(2));
  if (__builtin_mul_overflow(when, unit_ms, &when)) return InvalidExpireTime(ctx);
  if (from == From::k1970)
    when = ctx.FromWall(when);
  else if (__builtin_add_overflow(when, ctx.now, &when))
    return InvalidExpireTime(ctx);
  const KeyRef key = ctx.Ref(args[1]);
  const LocatedKey found{ctx.db(), key, ctx.FindForWrite(key)};
  if (!ExpireKey(found, when, rule, ctx.now, ctx.batch)) return reply.Integer(0);
  const bool past = when <= ctx.now;
  if (past) ctx.Notify(EventClass::kGeneric, "del", key.bytes);
  TRY_VOID(reply.Integer(1));
  if (!past) ctx.Notify(EventClass::kGeneric, "expire", key.bytes);
  return {};
}

/// EXPIRE key seconds [NX | XX | GT | LT] -> 1 if the expiry was set, else 0.
Result<void> Expire(CommandContext& ctx, Args args, Reply& reply) {
  return SetExpiry(ctx, args, From::kNow, 1000, reply);
}

/// PEXPIRE key milliseconds [NX | XX | GT | LT] -> 1 if the expiry was set, else 0.
Result<void> PExpire(CommandContext& ctx, Args args, Reply& reply) {
  return SetExpiry(ctx, args, From::kNow, 1, reply);
}

/// EXPIREAT key unix-seconds [NX | XX | GT | LT] -> 1 if the expiry was set, else 0.
Result<void> ExpireAt(CommandContext& ctx, Args args, Reply& reply) {
  return SetExpiry(ctx, args, From::k1970, 1000, reply);
}

/// PEXPIREAT key unix-milliseconds [NX | XX | GT | LT] -> 1 if the expiry was set, else 0.
Result<void> PExpireAt(CommandContext& ctx, Args args, Reply& reply) {
  return SetExpiry(ctx, args, From::k1970, 1, reply);
}

/// Implements TTL, PTTL, EXPIRETIME and PEXPIRETIME. Replies -1 if the key has no expiry, and -2 if
/// it is missing. Times in seconds are rounded to the nearest second.
Result<void> ReplyExpiry(CommandContext& ctx, Args args, From from, bool seconds, Reply& reply) {
  const Entry* entry = ctx.FindNoTouch(ctx.Ref(args[1]));
  if (entry == nullptr) return reply.Integer(-2);
  if (entry->deadline() == kNoDeadline) return reply.Integer(-1);
  const int64_t ms =
      from == From::kNow ? entry->deadline() - ctx.now : ctx.ToWall(entry->deadline());
  return reply.Integer(seconds ? (ms + 500) / 1000 : ms);
}

/// TTL key -> the seconds left, -1 if the key has no expiry, or -2 if it is missing.
Result<void> Ttl(CommandContext& ctx, Args args, Reply& reply) {
  return ReplyExpiry(ctx, args, From::kNow, true, reply);
}

/// PTTL key -> the milliseconds left, -1 if the key has no expiry, or -2 if it is missing.
Result<void> PTtl(CommandContext& ctx, Args args, Reply& reply) {
  return ReplyExpiry(ctx, args, From::kNow, false, reply);
}

/// EXPIRETIME key -> the expiry time in Unix seconds, -1 if there is none, or -2 for a missing key.
Result<void> ExpireTime(CommandContext& ctx, Args args, Reply& reply) {
  return ReplyExpiry(ctx, args, From::k1970, true, reply);
}

/// PEXPIRETIME key -> the expiry time in Unix milliseconds, -1 if there is none, or -2 for a
/// missing key.
Result<void> PExpireTime(CommandContext& ctx, Args args, Reply& reply) {
  return ReplyExpiry(ctx, args, From::k1970, false, reply);
}

/// PERSIST key -> 1 if the key had an expiry, else 0.
Result<void> Persist(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  const bool changed = PersistKey({ctx.db(), key, ctx.FindForWrite(key)}, ctx.batch);
  if (changed) ctx.Notify(EventClass::kGeneric, "persist", key.bytes);
  return reply.Integer(changed ? 1 : 0);
}

// Command table columns: name, arity, flags, keys, ACL categories, group, first version, summary,
// syntax, handler.
constexpr CommandSpec kExpiry[] = {
    {"expire", -3, kWrite | kFast, kFirstKey.As("RW update"), "keyspace", "generic", "1.0.0",
     "Sets the number of seconds until a key expires", "key seconds [NX | XX | GT | LT]", Expire},
    {"expireat", -3, kWrite | kFast, kFirstKey.As("RW update"), "keyspace", "generic", "1.2.0",
     "Sets the second at which a key expires", "key unix-time-seconds [NX | XX | GT | LT]",
     ExpireAt},
    {"expiretime", 2, kReadonly | kFast, kFirstKey, "keyspace", "generic", "7.0.0",
     "Returns the second at which a key expires", "key", ExpireTime},
    {"persist", 2, kWrite | kFast, kFirstKey.As("RW update"), "keyspace", "generic", "2.2.0",
     "Removes the expiry of a key", "key", Persist},
    {"pexpire", -3, kWrite | kFast, kFirstKey.As("RW update"), "keyspace", "generic", "2.6.0",
     "Sets the number of milliseconds until a key expires", "key milliseconds [NX | XX | GT | LT]",
     PExpire},
    {"pexpireat", -3, kWrite | kFast, kFirstKey.As("RW update"), "keyspace", "generic", "2.6.0",
     "Sets the millisecond at which a key expires",
     "key unix-time-milliseconds [NX | XX | GT | LT]", PExpireAt},
    {"pexpiretime", 2, kReadonly | kFast, kFirstKey, "keyspace", "generic", "7.0.0",
     "Returns the millisecond at which a key expires", "key", PExpireTime},
    {"pttl", 2, kReadonly | kFast, kFirstKey, "keyspace", "generic", "2.6.0",
     "Returns how many milliseconds a key has left", "key", PTtl, kTipVaries},
    {"ttl", 2, kReadonly | kFast, kFirstKey, "keyspace", "generic", "1.0.0",
     "Returns how many seconds a key has left", "key", Ttl, kTipVaries},
};

}  // namespace

void RegisterExpiry(Registry& registry) { registry.Add(kExpiry); }

}  // namespace cloakroom
