// The sorted set commands that operate on individual members, or pop the lowest or highest ones.

#include <cmath>
#include <limits>
#include <optional>
#include <vector>

#include "redis_compat/command/context.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/collection_scan.h"
#include "redis_compat/modules/data/pops.h"
#include "redis_compat/modules/data/random_count.h"
#include "redis_compat/modules/data/scored_reply.h"
#include "redis_compat/modules/data/scratch.h"

namespace cloakroom {
namespace {

/// Looks up the sorted set at args[1] for reading. Returns nullptr if the key is missing.
Result<const Entry*> ReadSorted(CommandContext& ctx, Args args) {
  return ctx.FindForRead(ctx.Ref(args[1]), ValueType::kSortedSet);
}

Result<void> WriteScore(std::optional<double> score, Reply& reply) {
  return score ? reply.Double(*score) : reply.Null();
}

struct AddOptions {
  ScoreRules rules;
  bool counts_changes = false;  // whether ZADD's CH option was given
  size_t first_score = 2;
};

Result<AddOptions> ParseAddOptions(Args args, bool increments) {
  AddOptions options{.rules = {.increments = increments}};
  ScoreRules& rules = options.rules;
  // An option begins with a letter, and most scores do not.
  for (size_t& i = options.first_score; i < args.size() && args[i] >= "A"; ++i) {
    bool* const flag = args.Is(i, "NX")     ? &rules.only_new
                       : args.Is(i, "XX")   ? &rules.only_present
                       : args.Is(i, "GT")   ? &rules.only_greater
                       : args.Is(i, "LT")   ? &rules.only_less
                       : args.Is(i, "INCR") ? &rules.increments
                       : args.Is(i, "CH")   ? &options.counts_changes
                                            : nullptr;
    if (flag == nullptr) break;
    *flag = true;
  }
  const size_t arg_count = args.size() - options.first_score;
  if (arg_count == 0 || arg_count % 2 != 0) return Fail(Code::kInvalid, "syntax error");
  if (rules.only_new && rules.only_present)
    return Fail(Code::kInvalid, "XX and NX options at the same time are not compatible");
  if (int{rules.only_new} + int{rules.only_greater} + int{rules.only_less} > 1)
    return Fail(Code::kInvalid, "GT, LT, and/or NX options at the same time are not compatible");
  if (rules.increments && arg_count > 2)
    return Fail(Code::kInvalid, "INCR option supports a single increment-element pair");
  return options;
}

/// ZADD key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...] -> the number of new
/// members. With INCR, returns the new score or nil. Also handles ZINCRBY.
template <bool kIncrements>
Result<void> ZAdd(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const AddOptions options, ParseAddOptions(args, kIncrements));
  const size_t count = (args.size() - options.first_score) / 2;
  Scored one;
  std::vector<Scored> several(count > 1 ? count : 0);
  const std::span<Scored> members = count > 1 ? std::span(several) : std::span(&one, 1);
  for (size_t i = 0, arg = options.first_score; i < count; ++i, arg += 2) {
    members[i].member = args[arg + 1];
    if (!ParseDouble(args[arg], members[i].score))
      return Fail(Code::kInvalid, "value is not a valid float");
  }
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kSortedSet));
  TRY(const ScoresPut put, PutScores({ctx.db(), key, entry}, members, options.rules,
                                     ctx.keys.compact_limits(), ctx.batch));
  if (put.added > 0) ctx.NotifyNew(key, entry);
  if (options.rules.increments)
    WriteScore(put.score, reply);
  else
    reply.Integer(static_cast<int64_t>(put.added + (options.counts_changes ? put.changed : 0)));
  if (put.added + put.changed > 0)
    ctx.Notify(EventClass::kZset, options.rules.increments ? "zincr" : "zadd", key.bytes);
  return {};
}

/// ZREM key member [member ...] -> how many were removed.
Result<void> ZRem(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kSortedSet));
  const size_t removed = RemoveScores({ctx.db(), key, entry}, args.From(2), ctx.batch);
  if (removed == 0) return reply.Integer(0);
  ctx.Notify(EventClass::kZset, "zrem", key.bytes);
  NotifyIfEmptied(ctx, key, ItemView(entry), removed);
  return reply.Integer(static_cast<int64_t>(removed));
}

/// ZCARD key -> the number of members.
Result<void> ZCard(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ReadSorted(ctx, args));
  return reply.Integer(static_cast<int64_t>(ItemView(entry).size()));
}

/// ZSCORE key member -> the score, or nil.
Result<void> ZScore(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ReadSorted(ctx, args));
  return WriteScore(SortedScore(entry, args[2]), reply);
}

/// ZMSCORE key member [member ...] -> each member's score, or nil if it is missing.
Result<void> ZMScore(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ReadSorted(ctx, args));
  reply.Array(args.size() - 2);
  for (const std::string_view member : args.From(2)) WriteScore(SortedScore(entry, member), reply);
  return {};
}

/// ZRANK key member [WITHSCORE] -> the rank and optionally the score, or nil. Also handles
/// ZREVRANK.
template <End kFrom>
Result<void> ZRank(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() > 4)
    return Fail(Code::kInvalid, "wrong number of arguments for '{}' command",
                ctx.command.full_name);
  const bool with_score = args.size() == 4;
  if (with_score && !args.Is(3, "WITHSCORE")) return Fail(Code::kInvalid, "syntax error");
  TRY(const Entry* entry, ReadSorted(ctx, args));
  const std::optional<double> score = SortedScore(entry, args[2]);
  if (!score) return with_score ? reply.NullArray() : reply.Null();
  const ItemView set(entry);
  const size_t rank = SortedRank(set, {args[2], *score});
  if (with_score) reply.Array(2);
  reply.Integer(static_cast<int64_t>(kFrom == End::kFront ? rank : set.size() - 1 - rank));
  return with_score ? reply.Double(*score) : Result<void>();
}

/// Pops the non-empty `range` from one end of the sorted set, and replies with its members.
Result<void> PopScored(CommandContext& ctx, const PopSource& source, End end, ItemRange range,
                       Scores scores, Reply& reply) {
  const ItemView set(source.entry);
  ctx.Notify(EventClass::kZset, end == End::kFront ? "zpopmin" : "zpopmax", source.key.bytes);
  set.ForEach(range, end == End::kBack,
              [&](std::string_view item) { WriteScored(Scored::Of(item), scores, reply); });
  ctx.batch.SortedRemoveRanks(ctx.db(), source.key, range.first, range.count);
  NotifyIfEmptied(ctx, source.key, set, range.count);
  return {};
}

/// ZPOPMIN key [count] -> members with their scores. Also handles ZPOPMAX.
template <End kEnd>
Result<void> ZPop(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() > 3) return Fail(Code::kInvalid, "syntax error");
  TRY(const size_t count, args.size() == 3 ? ParseCount(args, 2) : Result<size_t>(1));
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kSortedSet));
  const ItemRange range = RangeAt(kEnd, count, ItemView(entry).size());
  const Scores scores = args.size() == 3 ? ScoresIf(true, reply) : Scores::kFlat;
  BeginScored(range.count, scores, reply);
  if (range.count == 0) return {};
  return PopScored(ctx, {key, entry}, kEnd, range, scores, reply);
}

/// BZPOPMIN key [key ...] timeout -> a key, a member and its score, or nil. Also handles BZPOPMAX.
template <End kEnd>
Result<void> BZPop(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const PopSource source,
      FindPopSource(ctx, args, {ValueType::kSortedSet, 1, args.size() - 2}));
  if (source.entry == nullptr) return reply.NullArray();
  reply.Array(3);
  reply.Bulk(source.key.bytes);
  return PopScored(ctx, source, kEnd, RangeAt(kEnd, 1, ItemView(source.entry).size()),
                   Scores::kFlat, reply);
}

/// ZMPOP numkeys key [key ...] MIN | MAX [COUNT count] -> a key and member-score pairs, or nil.
/// Also handles BZMPOP.
Result<void> ZMPop(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const MultiPop pop, ParseMultiPop(ctx, args, ValueType::kSortedSet, "MIN", "MAX"));
  TRY(const PopSource source, FindPopSource(ctx, args, pop.keys));
  if (source.entry == nullptr) return reply.NullArray();
  const ItemRange range = RangeAt(pop.end, pop.count, ItemView(source.entry).size());
  reply.Array(2);
  reply.Bulk(source.key.bytes);
  reply.Array(range.count);
  return PopScored(ctx, source, pop.end, range, Scores::kPaired, reply);
}

/// ZRANDMEMBER key [count [WITHSCORES]] -> a member or nil, or up to `count` distinct members. If
/// the count is negative, members may repeat.
Result<void> ZRandMember(CommandContext& ctx, Args args, Reply& reply) {
  constexpr int64_t kPairsMax = std::numeric_limits<int64_t>::max() / 2;
  TRY(const int64_t count, args.size() > 2 ? SignedCount(args, 2) : Result<int64_t>(1));
  const bool with_scores = args.size() > 3;
  if (args.size() > 4 || (with_scores && !args.Is(3, "WITHSCORES")))
    return Fail(Code::kInvalid, "syntax error");
  if (with_scores && (count < -kPairsMax || count > kPairsMax))
    return Fail(Code::kOutOfRange, "value is out of range");
  TRY(const Entry* entry, ReadSorted(ctx, args));
  if (entry == nullptr) return args.size() == 2 ? reply.Null() : reply.Array(0);
  const ItemView set(entry);
  const Scores scores = ScoresIf(with_scores, reply);
  const auto write_one = [&] {
    WriteScored(Scored::Of(set.At(ScaleBits(ctx.random.Next(), set.size()))), scores, reply);
  };
  if (args.size() == 2) {
    write_one();
    return {};
  }
  if (count >= 0) {
    TRY_VOID(CheckScratch(ctx, ScratchFor(ctx, entry, static_cast<size_t>(count))));
    return WriteAllScored(SampleScores(set, static_cast<size_t>(count), ctx.random), scores, reply);
  }
  BeginScored(static_cast<size_t>(-count), scores, reply);
  return WriteRepeated(static_cast<uint64_t>(-count), reply, write_one);
}

/// ZSCAN key cursor [MATCH pattern] [COUNT count] [NOSCORES] -> the next cursor, and members with
/// scores.
Result<void> ZScan(CommandContext& ctx, Args args, Reply& reply) {
  std::vector<Scored> found;
  bool is_small = false;
  const auto step = [&](const Entry& set, uint64_t cursor, const auto& matches) {
    is_small = set.encoding() == Encoding::kPlain;
    return SortedScan(set, cursor, [&](const Scored& each) {
      if (matches(each.member)) found.push_back(each);
    });
  };
  TRY(const ScanOptions options,
      ScanCollection(ctx, args, ValueType::kSortedSet, Scanned::kScores, reply, step));
  const bool with_scores = !options.no_values;
  reply.Array((with_scores ? 2 : 1) * found.size());
  for (const Scored& each : found) {
    // Redis's ZSCAN shows the scores of a small set as they are stored, with whole numbers as
    // integers. Those of a large set have 17 digits in all versions.
    const DoubleStyle style = is_small ? reply.double_style() : DoubleStyle::k17Digits;
    const bool is_integer =
        is_small && std::abs(each.score) <= 0x1p62 && each.score == std::trunc(each.score);
    reply.Bulk(each.member);
    if (with_scores)
      is_integer ? reply.BulkInteger(static_cast<int64_t>(each.score))
                 : reply.Bulk(DoubleText(each.score, style).view());
  }
  return {};
}

constexpr uint64_t kScoresPut = kWrite | kDenyOom | kFast;
constexpr uint64_t kScoresRead = kReadonly | kFast;

// Command table columns: name, arity, flags, keys, first version, summary, syntax, handler.
constexpr CommandSpec kSortedSetCommands[] = {
    SortedRow("zadd", -4, kScoresPut, kFirstKey.As("RW update"), "1.2.0",
              "Adds members to a sorted set, or changes their scores",
              "key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]", ZAdd<false>),
    SortedRow("zincrby", 4, kScoresPut | kFloatIncrement, kFirstKey, "1.2.0",
              "Adds a number to the score of a member", "key increment member", ZAdd<true>),
    SortedRow("zrem", -3, kWrite | kFast, kFirstKey.As("RW delete"), "1.2.0",
              "Removes members; a sorted set without members is deleted", "key member [member ...]",
              ZRem),
    SortedRow("zcard", 2, kScoresRead, kFirstKey.As("RO"), "1.2.0",
              "Returns how many members there are", "key", ZCard),
    SortedRow("zscore", 3, kScoresRead, kFirstKey, "1.2.0", "Returns the score of a member",
              "key member", ZScore),
    SortedRow("zmscore", -3, kScoresRead, kFirstKey, "6.2.0", "Returns the scores of members",
              "key member [member ...]", ZMScore),
    SortedRow("zrank", -3, kScoresRead, kFirstKey, "2.0.0",
              "Returns the rank of a member, by ascending score", "key member [WITHSCORE]",
              ZRank<End::kFront>),
    SortedRow("zrevrank", -3, kScoresRead, kFirstKey, "2.0.0",
              "Returns the rank of a member, by descending score", "key member [WITHSCORE]",
              ZRank<End::kBack>),
    SortedRow("zpopmin", -2, kWrite | kFast, kPoppedKey, "5.0.0",
              "Removes the members with the lowest scores, and returns them", "key [count]",
              ZPop<End::kFront>),
    SortedRow("zpopmax", -2, kWrite | kFast, kPoppedKey, "5.0.0",
              "Removes the members with the highest scores, and returns them", "key [count]",
              ZPop<End::kBack>),
    SortedRow("bzpopmin", -3, kWrite | kFast | kBlocking, kAwaitedKeys, "5.0.0",
              "Pops the first member of the first sorted set that exists, or waits for one",
              "key [key ...] timeout", BZPop<End::kFront>),
    SortedRow("bzpopmax", -3, kWrite | kFast | kBlocking, kAwaitedKeys, "5.0.0",
              "Pops the last member of the first sorted set that exists, or waits for one",
              "key [key ...] timeout", BZPop<End::kBack>),
    SortedRow("zmpop", -4, kWrite | kMovableKeys, PoppedKeysAfter(1), "7.0.0",
              "Pops members of the first sorted set that exists",
              "numkeys key [key ...] (MIN | MAX) [COUNT count]", ZMPop),
    SortedRow("bzmpop", -5, kWrite | kBlocking | kMovableKeys, PoppedKeysAfter(2), "7.0.0",
              "Pops members of the first sorted set that exists, or waits for one",
              "timeout numkeys key [key ...] (MIN | MAX) [COUNT count]", ZMPop),
    SortedRow("zrandmember", -2, kReadonly, kFirstKey, "6.2.0",
              "Returns members chosen at random; with a negative count they may repeat",
              "key [count [WITHSCORES]]", ZRandMember, kTipVaries),
    SortedRow("zscan", -3, kReadonly, kFirstKey, "2.8.0",
              "Incrementally returns members and their scores",
              "key cursor [MATCH pattern] [COUNT count] [NOSCORES]", ZScan, kTipVaries),
};

}  // namespace

void RegisterSortedSets(Registry& registry) { registry.Add(kSortedSetCommands); }

}  // namespace cloakroom
