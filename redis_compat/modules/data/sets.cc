#include <limits>

#include "redis_compat/command/context.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/collection_scan.h"
#include "redis_compat/modules/data/random_count.h"
#include "redis_compat/modules/data/scan_options.h"
#include "redis_compat/modules/data/scratch.h"
#include "redis_compat/modules/data/send_value.h"
#include "redis_compat/modules/data/set_algebra.h"
#include "store/collections/set_value.h"
#include "store/operations/data/set.h"

namespace cloakroom {
namespace {

/// Looks up the set at args[1] for reading. Returns nullptr if the key is missing.
Result<const Entry*> ReadSet(CommandContext& ctx, Args args) {
  return ctx.FindForRead(ctx.Ref(args[1]), ValueType::kSet);
}

Result<void> WriteMembers(const MemberList& members, Reply& reply) {
  for (const std::string_view member : members.views()) reply.Bulk(member);
  return {};
}

/// Emits the keyspace events for removing `count` members, including `del` if the set becomes
/// empty.
void NotifyRemoved(const CommandContext& ctx, std::string_view event, const KeyRef& key,
                   const Entry& entry, size_t count) {
  ctx.Notify(EventClass::kSet, event, key.bytes);
  if (count == SetSize(entry)) ctx.Notify(EventClass::kGeneric, "del", key.bytes);
}

/// SADD key member [member ...] -> how many members are new.
Result<void> SAdd(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kSet));
  const size_t added = AddMembers({ctx.db(), key, entry}, args.From(2), ctx.batch);
  if (added > 0) ctx.NotifyWrite(EventClass::kSet, "sadd", key, entry);
  return reply.Integer(static_cast<int64_t>(added));
}

/// SREM key member [member ...] -> how many members were removed.
Result<void> SRem(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kSet));
  const size_t removed = RemoveMembers({ctx.db(), key, entry}, args.From(2), ctx.batch);
  if (removed > 0) NotifyRemoved(ctx, "srem", key, *entry, removed);
  return reply.Integer(static_cast<int64_t>(removed));
}

/// SMEMBERS key -> all members.
Result<void> SMembers(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ReadSet(ctx, args));
  if (entry == nullptr) return reply.Set(0);
  reply.Set(SetSize(*entry));
  SetForEach(*entry, [&](std::string_view member) { reply.Bulk(member); });
  return {};
}

/// SISMEMBER key member -> 1 or 0.
Result<void> SIsMember(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ReadSet(ctx, args));
  return reply.Integer(entry != nullptr && SetContains(*entry, args[2]) ? 1 : 0);
}

/// SMISMEMBER key member [member ...] -> 1 or 0 for each member.
Result<void> SMIsMember(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ReadSet(ctx, args));
  reply.Array(args.size() - 2);
  for (const std::string_view member : args.From(2))
    reply.Integer(entry != nullptr && SetContains(*entry, member) ? 1 : 0);
  return {};
}

/// SCARD key -> the number of members.
Result<void> SCard(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ReadSet(ctx, args));
  return reply.Integer(entry == nullptr ? 0 : static_cast<int64_t>(SetSize(*entry)));
}

/// SMOVE source destination member -> 1, or 0 if the member is not in source.
Result<void> SMove(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Sent sent, SendValue(ctx, args, {.way = ValueOffer::Way::kMember, .db = ctx.db()}));
  if (sent != Sent::kHere) return reply.Integer(sent == Sent::kDone ? 1 : 0);
  const KeyRef from = ctx.Ref(args[1]);
  const KeyRef to = ctx.Ref(args[2]);
  const Entry* source = ctx.FindForWrite(from);
  // If the source does not exist, the type of the destination is not checked.
  if (source == nullptr) return reply.Integer(0);
  TRY_VOID(CommandContext::Typed(source, ValueType::kSet));
  TRY(const Entry* target, ctx.FindForWrite(to, ValueType::kSet));
  const bool moved =
      MoveMember({ctx.db(), from, source}, {ctx.db(), to, target}, args[3], ctx.batch);
  if (moved && source != target) {
    NotifyRemoved(ctx, "srem", from, *source, 1);
    if (target == nullptr || !SetContains(*target, args[3]))
      ctx.NotifyWrite(EventClass::kSet, "sadd", to, target);
  }
  return reply.Integer(moved ? 1 : 0);
}

/// SPOP key [count] -> a member or nil, or up to `count` members.
Result<void> SPop(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() > 3) return Fail(Code::kInvalid, "syntax error");
  int64_t count = 1;
  if (args.size() == 3) {
    constexpr std::string_view kNotPositive = "value is out of range, must be positive";
    TRY(count, args.Integer(2, kNotPositive));
    if (count < 0) return Fail(Code::kOutOfRange, kNotPositive);
  }
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kSet));
  TRY_VOID(CheckScratch(ctx, ScratchFor(ctx, entry, static_cast<size_t>(count))));
  const MemberList popped =
      PopMembers({ctx.db(), key, entry}, static_cast<size_t>(count), ctx.random, ctx.batch);
  if (popped.empty()) return args.size() == 2 ? reply.Null() : reply.Set(0);
  ctx.Notify(EventClass::kSet, "spop", key.bytes);
  if (args.size() > 2) reply.Set(popped.size());
  TRY_VOID(WriteMembers(popped, reply));
  if (popped.size() == SetSize(*entry)) ctx.Notify(EventClass::kGeneric, "del", key.bytes);
  return {};
}

/// SRANDMEMBER key [count] -> a member or nil; with a count, an array of different members. If the
/// count is negative, members may repeat.
Result<void> SRandMember(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() > 3) return Fail(Code::kInvalid, "syntax error");
  const auto write_one = [&](const Entry& entry) {
    SetPick(entry, ctx.random, [&](std::string_view member) { reply.Bulk(member); });
  };
  if (args.size() == 2) {
    TRY(const Entry* entry, ReadSet(ctx, args));
    if (entry == nullptr) return reply.Null();
    write_one(*entry);
    return {};
  }
  TRY(const int64_t count, SignedCount(args, 2));
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForRead(key, ValueType::kSet));
  if (entry == nullptr || count == 0) return reply.Array(0);
  if (count < 0) {
    const auto repeats = static_cast<uint64_t>(-count);
    reply.Array(repeats);
    return WriteRepeated(repeats, reply, [&] { write_one(*entry); });
  }
  TRY_VOID(CheckScratch(ctx, ScratchFor(ctx, entry, static_cast<size_t>(count))));
  const MemberList sample =
      SampleMembers({ctx.db(), key, entry}, static_cast<size_t>(count), ctx.random);
  reply.Array(sample.size());
  return WriteMembers(sample, reply);
}

/// SSCAN key cursor [MATCH pattern] [COUNT count] -> the next cursor, and members.
Result<void> SScan(CommandContext& ctx, Args args, Reply& reply) {
  MemberList found;
  const auto step = [&](const Entry& set, uint64_t cursor, const auto& matches) {
    return SetScan(set, cursor, [&](std::string_view member) {
      if (matches(member)) found.Add(set, member);
    });
  };
  TRY_VOID(ScanCollection(ctx, args, ValueType::kSet, Scanned::kMembers, reply, step));
  reply.Array(found.size());
  return WriteMembers(found, reply);
}

constexpr KeyRange kAll = {1, -1, 1};
constexpr uint64_t kSetShrink = kWrite | kFast;
constexpr uint64_t kSetGrow = kWrite | kDenyOom | kFast;
constexpr uint64_t kSetStore = kWrite | kDenyOom | kCopiesValues;
constexpr uint64_t kSetRead = kReadonly | kFast;

// Command table columns: name, arity, flags, keys, ACL categories, group, first version, summary,
// syntax, handler.
constexpr CommandSpec kSets[] = {
    {"sadd", -3, kSetGrow, kFirstKey.As("RW insert"), "set", "set", "1.0.0",
     "Adds members to a set, and counts the new ones", "key member [member ...]", SAdd},
    {"srem", -3, kSetShrink, kFirstKey.As("RW delete"), "set", "set", "1.0.0",
     "Removes members; a set without members is deleted", "key member [member ...]", SRem},
    {"smembers", 2, kReadonly, kFirstKey, "set", "set", "1.0.0", "Returns all members of a set",
     "key", SMembers, kTipUnordered},
    {"sismember", 3, kSetRead, kFirstKey.As("RO"), "set", "set", "1.0.0",
     "Returns whether a member is in a set", "key member", SIsMember},
    {"smismember", -3, kSetRead, kFirstKey, "set", "set", "6.2.0",
     "Returns for each member whether it is in a set", "key member [member ...]", SMIsMember},
    {"scard", 2, kSetRead, kFirstKey.As("RO"), "set", "set", "1.0.0",
     "Returns how many members there are", "key", SCard},
    {"spop", -2, kSetShrink, kFirstKey.As("RW access delete"), "set", "set", "1.0.0",
     "Removes members chosen at random, and returns them", "key [count]", SPop, kTipVaries},
    {"srandmember", -2, kReadonly, kFirstKey, "set", "set", "1.0.0",
     "Returns members chosen at random; with a negative count they may repeat", "key [count]",
     SRandMember, kTipVaries},
    {"smove", 4, kSetShrink, kFirstTwoKeys.As("RW access delete", "RW insert"), "set", "set",
     "1.0.0", "Moves a member from one set to another", "source destination member", SMove, "",
     kSendsValue},
    {"sinter", -2, kReadonly, kAll, "set", "set", "1.0.0", "Returns the intersection of sets",
     "key [key ...]", SInter, kTipUnordered},
    {"sunion", -2, kReadonly, kAll, "set", "set", "1.0.0", "Returns the union of sets",
     "key [key ...]", SUnion, kTipUnordered},
    {"sdiff", -2, kReadonly, kAll, "set", "set", "1.0.0",
     "Returns the members that only the first set has", "key [key ...]", SDiff, kTipUnordered},
    {"sinterstore", -3, kSetStore | kStoresSubset, kAll.As("RW update", "RO access"), "set", "set",
     "1.0.0", "Stores the members that all sets have, and counts them", "destination key [key ...]",
     SInterStore},
    {"sunionstore", -3, kSetStore | kStoresUnion, kAll.As("OW update", "RO access"), "set", "set",
     "1.0.0", "Stores the members of all sets together, and counts them",
     "destination key [key ...]", SUnionStore},
    {"sdiffstore", -3, kSetStore | kStoresSubset, kAll.As("OW update", "RO access"), "set", "set",
     "1.0.0", "Stores the members that only the first set has, and counts them",
     "destination key [key ...]", SDiffStore},
    {"sintercard", -3, kReadonly | kMovableKeys, KeyRange{.count_arg = 1}, "set", "set", "7.0.0",
     "Counts the members that all sets have, up to a limit", "numkeys key [key ...] [LIMIT limit]",
     SInterCard},
    {"sscan", -3, kReadonly, kFirstKey, "set", "set", "2.8.0",
     "Incrementally returns the members of a set", "key cursor [MATCH pattern] [COUNT count]",
     SScan, kTipVaries},
};

}  // namespace

void RegisterSets(Registry& registry) { registry.Add(kSets); }

}  // namespace cloakroom
