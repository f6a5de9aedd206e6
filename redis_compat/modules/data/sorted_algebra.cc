// Unions, intersections and differences of sorted sets.

#include "store/operations/data/sorted_algebra.h"

#include <utility>
#include <vector>

#include "redis_compat/command/context.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/pops.h"
#include "redis_compat/modules/data/scored_reply.h"
#include "redis_compat/modules/data/scratch.h"

namespace cloakroom {
namespace {

enum class Combine : uint8_t { kUnion, kIntersection, kDifference, kIntersectionSize };

struct Combination {
  std::vector<WeightedSet> sets;
  Aggregate aggregate = Aggregate::kSum;
  bool with_scores = false;
  size_t limit = 0;  // the LIMIT option, or 0 for no limit
};

Result<std::vector<WeightedSet>> ReadInputs(CommandContext& ctx, Args args, size_t count_at) {
  TRY(const int64_t count, args.Integer(count_at));
  if (count < 1)
    return Fail(Code::kInvalid, "at least 1 input key is needed for '{}' command",
                ctx.command.full_name);
  if (static_cast<size_t>(count) >= args.size() - count_at)
    return Fail(Code::kInvalid, "syntax error");
  std::vector<WeightedSet> sets(static_cast<size_t>(count));
  for (WeightedSet& set : sets) {
    set.entry = ctx.FindForRead(ctx.Ref(args[++count_at]));
    if (!CommandContext::Typed(set.entry, ValueType::kSet))
      TRY_VOID(CommandContext::Typed(set.entry, ValueType::kSortedSet));
  }
  return sets;
}

Result<Aggregate> ParseAggregate(Args args, size_t i) {
  if (args.Is(i, "SUM")) return Aggregate::kSum;
  if (args.Is(i, "MIN")) return Aggregate::kMin;
  if (args.Is(i, "MAX")) return Aggregate::kMax;
  if (args.Is(i, "COUNT")) return Aggregate::kCount;
  return Fail(Code::kInvalid, "syntax error");
}

Result<Combination> ParseCombination(CommandContext& ctx, Args args, Combine combine,
                                     size_t count_at) {
  Combination given;
  TRY(given.sets, ReadInputs(ctx, args, count_at));
  const bool weighs = combine == Combine::kUnion || combine == Combine::kIntersection;
  const bool counts = combine == Combine::kIntersectionSize;
  for (size_t i = count_at + 1 + given.sets.size(); i < args.size(); ++i) {
    const size_t more = args.size() - i - 1;
    if (weighs && more >= given.sets.size() && args.Is(i, "WEIGHTS")) {
      for (WeightedSet& set : given.sets)
        if (!ParseDouble(args[++i], set.weight))
          return Fail(Code::kInvalid, "weight value is not a float");
    } else if (weighs && more > 0 && args.Is(i, "AGGREGATE")) {
      TRY(given.aggregate, ParseAggregate(args, ++i));
    } else if (count_at == 1 && !counts && args.Is(i, "WITHSCORES")) {
      given.with_scores = true;
    } else if (counts && more > 0 && args.Is(i, "LIMIT")) {
      TRY(given.limit, ParseCount(args, ++i, "LIMIT can't be negative"));
    } else {
      return Fail(Code::kInvalid, "syntax error");
    }
  }
  return given;
}

size_t ScratchOf(const CommandContext& ctx, const Combination& given, Combine combine) {
  size_t count = given.limit == 0 ? SIZE_MAX : given.limit;
  if (combine == Combine::kDifference) count = given.sets[0].size();
  size_t sum = 0;
  size_t least = SIZE_MAX;
  for (const WeightedSet& set : given.sets) {
    const size_t bytes = ScratchFor(ctx, set.entry, count);
    sum += bytes;
    least = std::min(least, bytes);
  }
  return combine == Combine::kUnion || combine == Combine::kDifference ? sum : least;
}

Result<void> AnswerCombination(CommandContext& ctx, Args args, Combine combine, Reply& reply) {
  const auto count_at = static_cast<size_t>(ctx.command.spec->keys.count_arg);
  TRY(Combination given, ParseCombination(ctx, args, combine, count_at));
  // Seed the temporary hash tables with the first key's hash, which clients cannot predict.
  const uint64_t seed = ctx.Ref(args[count_at + 1]).position.hash;
  TRY_VOID(CheckScratch(ctx, ScratchOf(ctx, given, combine)));
  if (combine == Combine::kIntersectionSize)
    return reply.Integer(static_cast<int64_t>(
        CountCommon(std::move(given.sets), given.limit == 0 ? SIZE_MAX : given.limit)));
  const ScoredList result =
      combine == Combine::kUnion        ? UniteScores(std::move(given.sets), given.aggregate, seed)
      : combine == Combine::kDifference ? SubtractScores(given.sets, seed)
                                        : IntersectScores(std::move(given.sets), given.aggregate);
  if (count_at == 2) return StoreScored(ctx, args, result.members, reply);
  return WriteAllScored(result.members, ScoresIf(given.with_scores, reply), reply);
}

/// ZUNION numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE how] [WITHSCORES] -> the members.
/// Also handles ZINTER, ZDIFF and their STORE variants, which store the result and return its size.
template <Combine kCombine>
Result<void> ZCombine(CommandContext& ctx, Args args, Reply& reply) {
  return AnswerCombination(ctx, args, kCombine, reply);
}

constexpr KeyRange kInputs{.count_arg = 1};
constexpr KeyRange kTargetAndInputs{.first = 1,
                                    .last = 1,
                                    .step = 1,
                                    .use = "OW update",
                                    .use_of_rest = "RO access",
                                    .count_arg = 2};
constexpr uint64_t kCombines = kReadonly | kMovableKeys;
constexpr uint64_t kStoresScores = kWrite | kDenyOom | kMovableKeys | kCopiesValues;

// Command table columns: name, arity, flags, keys, first version, summary, syntax, handler.
constexpr CommandSpec kSortedAlgebraCommands[] = {
    SortedRow("zunion", -3, kCombines, kInputs, "6.2.0", "Returns the union of sorted sets",
              "numkeys key [key ...] [WEIGHTS weight [weight ...]] "
              "[AGGREGATE (SUM | MIN | MAX | COUNT)] [WITHSCORES]",
              ZCombine<Combine::kUnion>),
    SortedRow("zinter", -3, kCombines, kInputs, "6.2.0", "Returns the intersection of sorted sets",
              "numkeys key [key ...] [WEIGHTS weight [weight ...]] "
              "[AGGREGATE (SUM | MIN | MAX | COUNT)] [WITHSCORES]",
              ZCombine<Combine::kIntersection>),
    SortedRow("zdiff", -3, kCombines, kInputs, "6.2.0",
              "Returns the members that only the first sorted set has",
              "numkeys key [key ...] [WITHSCORES]", ZCombine<Combine::kDifference>),
    SortedRow("zintercard", -3, kCombines, kInputs, "7.0.0",
              "Counts the members that all sorted sets have, up to a limit",
              "numkeys key [key ...] [LIMIT limit]", ZCombine<Combine::kIntersectionSize>),
    SortedRow("zunionstore", -4, kStoresScores | kStoresUnion, kTargetAndInputs, "2.0.0",
              "Stores the members of all sorted sets together, and counts them",
              "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] "
              "[AGGREGATE (SUM | MIN | MAX | COUNT)]",
              ZCombine<Combine::kUnion>),
    SortedRow("zinterstore", -4, kStoresScores | kStoresSubset, kTargetAndInputs, "2.0.0",
              "Stores the members that all sorted sets have, and counts them",
              "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] "
              "[AGGREGATE (SUM | MIN | MAX | COUNT)]",
              ZCombine<Combine::kIntersection>),
    SortedRow("zdiffstore", -4, kStoresScores | kStoresSubset, kTargetAndInputs, "6.2.0",
              "Stores the members that only the first sorted set has, and counts them",
              "destination numkeys key [key ...]", ZCombine<Combine::kDifference>),
};

}  // namespace

void RegisterSortedAlgebra(Registry& registry) { registry.Add(kSortedAlgebraCommands); }

}  // namespace cloakroom
