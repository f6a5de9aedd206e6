#include "redis_compat/modules/data/set_algebra.h"

#include <algorithm>
#include <span>
#include <string>
#include <string_view>
#include <unordered_set>

#include "redis_compat/modules/data/scratch.h"
#include "store/base/check.h"
#include "store/operations/data/set.h"
#include "store/operations/data/set_algebra.h"

namespace cloakroom {
namespace {

/// The sets called `names`, with nullptr for those that do not exist. Checks the types of all keys,
/// even if the result is already known to be empty.
Result<std::vector<const Entry*>> ReadSets(CommandContext& ctx,
                                           std::span<const std::string_view> names) {
  std::vector<KeyRef> keys;
  keys.reserve(names.size());
  for (const std::string_view name : names) {
    keys.push_back(ctx.Ref(name));
    ctx.keys.PrefetchBucket(ctx.db(), keys.back().position);
  }
  std::vector<const Entry*> sets;
  sets.reserve(names.size());
  for (const KeyRef& key : keys) {
    TRY(const Entry* set, ctx.FindForRead(key, ValueType::kSet));
    sets.push_back(set);
  }
  return sets;
}

enum class Operation { kIntersect, kUnite, kSubtract };

Result<MemberList> Compute(Operation operation, const CommandContext& ctx, Args args,
                           std::vector<const Entry*> sets) {
  if (sets.size() > 2) {  // drop duplicate keys, which add work but do not change the result
    std::unordered_set<const Entry*> seen;
    sets.erase(std::remove_if(sets.begin() + 1, sets.end(),
                              [&seen](const Entry* set) { return !seen.insert(set).second; }),
               sets.end());
  }
  size_t scratch = ScratchFor(ctx, sets[0]);
  for (const Entry* const set : std::span(sets).subspan(1)) {
    if (operation == Operation::kIntersect)
      scratch = std::min(scratch, ScratchFor(ctx, set));
    else
      scratch += ScratchFor(
          ctx, set,
          operation == Operation::kUnite || sets[0] == nullptr ? SIZE_MAX : SetSize(*sets[0]));
  }
  TRY_VOID(CheckScratch(ctx, scratch));
  // Seed the temporary hash tables with the first key's hash, which clients cannot predict.
  const uint64_t seed = ctx.Ref(args[1]).position.hash;
  switch (operation) {
    case Operation::kIntersect:
      return Intersect(sets);
    case Operation::kUnite:
      return Unite(sets, seed);
    case Operation::kSubtract:
      return Subtract(sets, seed);
  }
  CHECK(false);
}

Result<void> Answer(Operation operation, CommandContext& ctx, Args args, Reply& reply) {
  TRY(const std::vector<const Entry*> sets, ReadSets(ctx, args.From(1)));
  TRY(const MemberList result, Compute(operation, ctx, args, sets));
  reply.Set(result.size());
  for (const std::string_view member : result.views()) reply.Bulk(member);
  return {};
}

bool LacksAny(const CommandContext& ctx, std::span<const std::string_view> names) {
  return std::any_of(names.begin(), names.end(), [&](std::string_view name) {
    return ctx.FindNoEffects(ctx.Ref(name)) == nullptr;
  });
}

Result<void> Store(Operation operation, CommandContext& ctx, Args args, Reply& reply) {
  TRY(const std::vector<const Entry*> sets, ReadSets(ctx, args.From(2)));
  TRY(const MemberList result, Compute(operation, ctx, args, sets));
  const KeyRef target = ctx.Ref(args[1]);
  const Entry* const before = ctx.FindForWrite(target);
  StoreMembers({ctx.db(), target, before}, result.views(), ctx.batch);
  if (!result.empty()) {
    ctx.NotifyNew(target, before);
    TRY_VOID(reply.Integer(static_cast<int64_t>(result.size())));
    ctx.Notify(EventClass::kSet, ctx.command.spec->name, target.bytes);
    return {};
  }
  if (before == nullptr || ctx.events == nullptr) return reply.Integer(0);
  // If a set is missing, the result is empty. Redis then publishes the deletion before the reply.
  const bool at_once = operation == Operation::kIntersect && LacksAny(ctx, args.From(2));
  if (at_once) ctx.Notify(EventClass::kGeneric, "del", target.bytes);
  TRY_VOID(reply.Integer(0));
  if (!at_once) ctx.Notify(EventClass::kGeneric, "del", target.bytes);
  return {};
}

/// Parses the first argument of SINTERCARD, which is the number of keys.
Result<size_t> KeyCount(Args args) {
  constexpr std::string_view kNotPositive = "numkeys should be greater than 0";
  TRY(const int64_t count, args.Integer(1, kNotPositive));
  if (count < 1) return Fail(Code::kOutOfRange, kNotPositive);
  if (count > static_cast<int64_t>(args.size()) - 2)
    return Fail(Code::kOutOfRange, "Number of keys can't be greater than number of args");
  return static_cast<size_t>(count);
}

}  // namespace

Result<void> SInter(CommandContext& ctx, Args args, Reply& reply) {
  return Answer(Operation::kIntersect, ctx, args, reply);
}
Result<void> SUnion(CommandContext& ctx, Args args, Reply& reply) {
  return Answer(Operation::kUnite, ctx, args, reply);
}
Result<void> SDiff(CommandContext& ctx, Args args, Reply& reply) {
  return Answer(Operation::kSubtract, ctx, args, reply);
}
Result<void> SInterStore(CommandContext& ctx, Args args, Reply& reply) {
  return Store(Operation::kIntersect, ctx, args, reply);
}
Result<void> SUnionStore(CommandContext& ctx, Args args, Reply& reply) {
  return Store(Operation::kUnite, ctx, args, reply);
}
Result<void> SDiffStore(CommandContext& ctx, Args args, Reply& reply) {
  return Store(Operation::kSubtract, ctx, args, reply);
}

/// SINTERCARD numkeys key [key ...] [LIMIT limit] -> the size of the intersection.
Result<void> SInterCard(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const size_t count, KeyCount(args));
  int64_t limit = 0;
  for (size_t i = 2 + count; i < args.size(); i += 2) {
    if (!args.Is(i, "LIMIT") || i + 1 == args.size()) return Fail(Code::kInvalid, "syntax error");
    constexpr std::string_view kNegative = "LIMIT can't be negative";
    TRY(limit, args.Integer(i + 1, kNegative));
    if (limit < 0) return Fail(Code::kOutOfRange, kNegative);
  }
  TRY(const std::vector<const Entry*> sets, ReadSets(ctx, args.all().subspan(2, count)));
  return reply.Integer(static_cast<int64_t>(CountIntersection(sets, static_cast<size_t>(limit))));
}

}  // namespace cloakroom
