// The sorted set commands that operate on a range of ranks, scores or members.

#include <optional>
#include <utility>
#include <vector>

#include "redis_compat/command/context.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/pops.h"
#include "redis_compat/modules/data/scored_reply.h"
#include "redis_compat/modules/data/scratch.h"

namespace cloakroom {
namespace {

enum class By : uint8_t { kRank, kScore, kMember };

bool ParseBound(std::string_view arg, ScoreBound& bound) {
  bound.excluded = arg.starts_with('(');
  return ParseLooseDouble(arg.substr(bound.excluded ? 1 : 0), bound.score);
}

bool ParseBound(std::string_view arg, MemberBound& bound) {
  using enum MemberBound::Kind;
  if (arg.starts_with('(') || arg.starts_with('[')) {
    bound = {arg[0] == '(' ? kExcluded : kIncluded, arg.substr(1)};
    return true;
  }
  arg = arg.substr(0, arg.find('\0'));
  bound.kind = arg == "+" ? kAfterAll : kBeforeAll;
  return arg == "+" || arg == "-";
}

/// The bounds of a range. `by` selects whether the rank, score or member bounds apply.
struct Bounds {
  By by;
  int64_t start = 0, stop = 0;
  ScoreBound min_score{}, max_score{};
  MemberBound min_member{}, max_member{};

  /// Parses the bounds from args[min] and args[max].
  [[nodiscard]] Result<void> Parse(Args args, size_t min, size_t max) {
    if (by == By::kRank) {
      TRY(start, args.Integer(min));
      TRY(stop, args.Integer(max));
    } else if (by == By::kScore) {
      if (!ParseBound(args[min], min_score) || !ParseBound(args[max], max_score))
        return Fail(Code::kInvalid, "min or max is not a float");
    } else if (!ParseBound(args[min], min_member) || !ParseBound(args[max], max_member)) {
      return Fail(Code::kInvalid, "min or max not valid string range item");
    }
    return {};
  }
  [[nodiscard]] ItemRange RanksIn(const ItemView& set) const {
    if (by == By::kRank) return RangeBetween(start, stop, set.size());
    return by == By::kScore ? RanksBetween(set, min_score, max_score)
                            : RanksBetween(set, min_member, max_member);
  }
};

/// The parsed arguments of ZRANGE and related commands.
struct RangeQuery {
  Bounds bounds;
  bool backwards = false;
  bool with_scores = false;
  int64_t offset = 0;
  int64_t limit = -1;  // the LIMIT count, or negative for no limit

  [[nodiscard]] ItemRange RanksIn(const ItemView& set) const {
    const ItemRange all = bounds.RanksIn(set);
    if (bounds.by == By::kRank)
      return {backwards ? set.size() - all.first - all.count : all.first, all.count};
    // A negative offset skips all members.
    const size_t skipped = std::min(static_cast<size_t>(offset), all.count);
    const size_t count = std::min(static_cast<size_t>(limit), all.count - skipped);
    return {all.first + (backwards ? all.count - skipped - count : skipped), count};
  }
};

/// Parses the arguments after the key at `key_at`. BYSCORE, BYLEX and REV are accepted only if the
/// command does not already fix `by` or `backwards`.
Result<RangeQuery> ParseQuery(Args args, size_t key_at, std::optional<By> by,
                              std::optional<bool> backwards) {
  RangeQuery query{.bounds = {By::kRank}};
  const bool stores = key_at == 2;
  for (size_t i = key_at + 3; i < args.size(); ++i) {
    if (!stores && args.Is(i, "WITHSCORES")) {
      query.with_scores = true;
    } else if (args.Is(i, "LIMIT") && i + 2 < args.size()) {
      TRY(query.offset, args.Integer(++i));
      TRY(query.limit, args.Integer(++i));
    } else if (!backwards && args.Is(i, "REV")) {
      backwards = true;
    } else if (!by && (args.Is(i, "BYLEX") || args.Is(i, "BYSCORE"))) {
      by = args.Is(i, "BYLEX") ? By::kMember : By::kScore;
    } else {
      return Fail(Code::kInvalid, "syntax error");
    }
  }
  query.bounds.by = by.value_or(By::kRank);
  query.backwards = backwards.value_or(false);
  if (query.limit != -1 && query.bounds.by == By::kRank)
    return Fail(
        Code::kInvalid,
        "syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
  if (query.with_scores && query.bounds.by == By::kMember)
    return Fail(Code::kInvalid, "syntax error, WITHSCORES not supported in combination with BYLEX");
  const bool max_first = query.backwards && query.bounds.by != By::kRank;
  TRY_VOID(query.bounds.Parse(args, key_at + (max_first ? 2 : 1), key_at + (max_first ? 1 : 2)));
  return query;
}

Result<void> AnswerRange(CommandContext& ctx, Args args, std::optional<By> by,
                         std::optional<bool> backwards, Reply& reply) {
  TRY(const RangeQuery query, ParseQuery(args, 1, by, backwards));
  TRY(const Entry* entry, ctx.FindForRead(ctx.Ref(args[1]), ValueType::kSortedSet));
  const ItemView set(entry);
  const ItemRange ranks = query.RanksIn(set);
  const Scores scores = ScoresIf(query.with_scores, reply);
  BeginScored(ranks.count, scores, reply);
  set.ForEach(ranks, query.backwards, [&](std::string_view item) {
    if (scores == Scores::kHidden)
      reply.Bulk(Scored::MemberOf(item));
    else
      WriteScored(Scored::Of(item), scores, reply);
  });
  return {};
}

/// ZRANGE key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES] -> the members.
Result<void> ZRange(CommandContext& ctx, Args args, Reply& reply) {
  return AnswerRange(ctx, args, std::nullopt, std::nullopt, reply);
}

/// Handles ZRANGEBYSCORE, ZREVRANGE and the other commands that are ZRANGE with fixed options.
template <By kBy, bool kBackwards>
Result<void> ZRangeBy(CommandContext& ctx, Args args, Reply& reply) {
  return AnswerRange(ctx, args, kBy, kBackwards, reply);
}

/// ZRANGESTORE dst src min max [BYSCORE | BYLEX] [REV] [LIMIT offset count] -> how many are stored.
Result<void> ZRangeStore(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const RangeQuery query, ParseQuery(args, 2, std::nullopt, std::nullopt));
  TRY(const Entry* entry, ctx.FindForRead(ctx.Ref(args[2]), ValueType::kSortedSet));
  const ItemView set(entry);
  const ItemRange ranks = query.RanksIn(set);
  std::vector<Scored> members;
  TRY_VOID(CheckScratch(ctx, ScratchFor(ctx, entry, ranks.count)));
  members.reserve(ranks.count);
  set.ForEach(ranks, query.backwards,
              [&](std::string_view item) { members.push_back(Scored::Of(item)); });
  // Redis inserts members one by one, and turns a score of -0 into 0 while the destination is still
  // a listpack.
  for (Scored& each :
       std::span(members).first(ListpackPrefix(nullptr, members, ctx.keys.compact_limits())))
    if (each.score == 0) each.score = 0;
  if (query.backwards) std::reverse(members.begin(), members.end());
  return StoreScored(ctx, args, members, reply);
}

/// ZCOUNT key min max -> the number of members in the range. Also handles ZLEXCOUNT.
template <By kBy>
Result<void> ZCount(CommandContext& ctx, Args args, Reply& reply) {
  Bounds bounds{kBy};
  TRY_VOID(bounds.Parse(args, 2, 3));
  TRY(const Entry* entry, ctx.FindForRead(ctx.Ref(args[1]), ValueType::kSortedSet));
  return reply.Integer(static_cast<int64_t>(bounds.RanksIn(ItemView(entry)).count));
}

/// ZREMRANGEBYSCORE key min max -> the number of members removed. Also handles ZREMRANGEBYRANK and
/// ZREMRANGEBYLEX.
template <By kBy>
Result<void> ZRemRange(CommandContext& ctx, Args args, Reply& reply) {
  Bounds bounds{kBy};
  TRY_VOID(bounds.Parse(args, 2, 3));
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kSortedSet));
  const ItemView set(entry);
  const ItemRange ranks = bounds.RanksIn(set);
  if (ranks.count == 0) return reply.Integer(0);
  ctx.batch.SortedRemoveRanks(ctx.db(), key, ranks.first, ranks.count);
  ctx.Notify(EventClass::kZset, ctx.command.spec->name, key.bytes);
  NotifyIfEmptied(ctx, key, set, ranks.count);
  return reply.Integer(static_cast<int64_t>(ranks.count));
}

constexpr KeyRange kCutKey = kFirstKey.As("RW delete");

// Command table columns: name, arity, flags, keys, first version, summary, syntax, handler.
constexpr CommandSpec kSortedRangeCommands[] = {
    SortedRow("zrange", -4, kReadonly, kFirstKey, "1.2.0",
              "Returns a range of ranks, of scores or of members",
              "key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]", ZRange),
    SortedRow("zrevrange", -4, kReadonly, kFirstKey, "1.2.0",
              "Returns a range of ranks, counted from the highest score",
              "key start stop [WITHSCORES]", ZRangeBy<By::kRank, true>),
    SortedRow("zrangebyscore", -4, kReadonly, kFirstKey, "1.0.5", "Returns a range of scores",
              "key min max [WITHSCORES] [LIMIT offset count]", ZRangeBy<By::kScore, false>),
    SortedRow("zrevrangebyscore", -4, kReadonly, kFirstKey, "2.2.0",
              "Returns a range of scores, the highest first",
              "key max min [WITHSCORES] [LIMIT offset count]", ZRangeBy<By::kScore, true>),
    SortedRow("zrangebylex", -4, kReadonly, kFirstKey, "2.8.9",
              "Returns a range of members whose scores are equal",
              "key min max [LIMIT offset count]", ZRangeBy<By::kMember, false>),
    SortedRow("zrevrangebylex", -4, kReadonly, kFirstKey, "2.8.9",
              "Returns a range of members whose scores are equal, the last first",
              "key max min [LIMIT offset count]", ZRangeBy<By::kMember, true>),
    SortedRow("zrangestore", -5, kWrite | kDenyOom | kCopiesValues | kStoresSubset,
              kFirstTwoKeys.As("OW update", "RO access"), "6.2.0",
              "Stores a range of a sorted set, and counts its members",
              "dst src min max [BYSCORE | BYLEX] [REV] [LIMIT offset count]", ZRangeStore),
    SortedRow("zcount", 4, kReadonly | kFast, kFirstKey, "2.0.0",
              "Counts the members in a range of scores", "key min max", ZCount<By::kScore>),
    SortedRow("zlexcount", 4, kReadonly | kFast, kFirstKey, "2.8.9",
              "Counts a range of members whose scores are equal", "key min max",
              ZCount<By::kMember>),
    SortedRow("zremrangebyrank", 4, kWrite, kCutKey, "2.0.0", "Removes a range of ranks",
              "key start stop", ZRemRange<By::kRank>),
    SortedRow("zremrangebyscore", 4, kWrite, kCutKey, "1.2.0", "Removes a range of scores",
              "key min max", ZRemRange<By::kScore>),
    SortedRow("zremrangebylex", 4, kWrite, kCutKey, "2.8.9",
              "Removes a range of members whose scores are equal", "key min max",
              ZRemRange<By::kMember>),
};

}  // namespace

void RegisterSortedRanges(Registry& registry) { registry.Add(kSortedRangeCommands); }

}  // namespace cloakroom
