#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "redis_compat/command/context.h"
#include "store/operations/data/sorted_set.h"

namespace cloakroom {

/// The layout of a reply array: members only, alternating with their scores, or nested pairs.
enum class Scores : uint8_t { kHidden, kFlat, kPaired };

/// The layout for a command with a WITHSCORES option. It depends on the RESP version.
[[nodiscard]] inline Scores ScoresIf(bool with_scores, const Reply& reply) {
  return !with_scores ? Scores::kHidden : reply.protocol() == 2 ? Scores::kFlat : Scores::kPaired;
}

/// Begins an array of `count` members.
inline void BeginScored(size_t count, Scores scores, Reply& reply) {
  reply.Array(scores == Scores::kFlat ? 2 * count : count);
}

inline void WriteScored(const Scored& scored, Scores scores, Reply& reply) {
  if (scores == Scores::kPaired) reply.Array(2);
  reply.Bulk(scored.member);
  if (scores != Scores::kHidden) reply.Double(scored.score);
}

inline Result<void> WriteAllScored(std::span<const Scored> members, Scores scores, Reply& reply) {
  BeginScored(members.size(), scores, reply);
  for (const Scored& each : members) WriteScored(each, scores, reply);
  return {};
}

/// Stores `members` at key args[1] and replies with their count. The event is the command's name.
inline Result<void> StoreScored(CommandContext& ctx, Args args, std::span<const Scored> members,
                                Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  const Entry* const before = ctx.FindForWrite(key);
  StoreScores({ctx.db(), key, before}, members, ctx.keys.compact_limits(), ctx.batch);
  if (!members.empty()) ctx.NotifyNew(key, before);
  reply.Integer(static_cast<int64_t>(members.size()));
  if (!members.empty())
    ctx.Notify(EventClass::kZset, ctx.command.spec->name, key.bytes);
  else if (before != nullptr)
    ctx.Notify(EventClass::kGeneric, "del", key.bytes);
  return {};
}

[[nodiscard]] constexpr CommandSpec SortedRow(std::string_view name, int arity, uint64_t flags,
                                              KeyRange keys, std::string_view since,
                                              std::string_view summary, std::string_view syntax,
                                              Handler handler, std::string_view tips = {}) {
  return {name,  arity,   flags,  keys,    "sortedset", "sorted-set",
          since, summary, syntax, handler, tips};
}

}  // namespace cloakroom
