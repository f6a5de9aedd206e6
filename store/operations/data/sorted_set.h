#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "store/base/random_bits.h"
#include "store/base/result.h"
#include "store/collections/compact_limits.h"
#include "store/collections/sorted_value.h"
#include "store/op/write_batch.h"
#include "store/operations/data/key.h"

namespace cloakroom {

// Unless stated otherwise, the functions below expect `at.entry` to be nullptr or a sorted set.

/// The options of ZADD.
struct ScoreRules {
  bool only_new = false;      // NX
  bool only_present = false;  // XX
  bool only_greater = false;  // GT
  bool only_less = false;     // LT
  bool increments = false;    // INCR
};
struct ScoresPut {
  size_t added = 0;
  size_t changed = 0;
  std::optional<double> score;  // of the last member that the rules did not skip
};
/// Adds members or changes their scores, one after the other. Creates the set if absent.
///   errors  kInvalid  an increment produced NaN
[[nodiscard]] Result<ScoresPut> PutScores(const LocatedKey& at, std::span<const Scored> members,
                                          const ScoreRules& rules, const CompactLimits& limits,
                                          WriteBatch& batch);

/// Removes members, and the whole set if none is left. Returns how many of them existed.
size_t RemoveScores(const LocatedKey& at, std::span<const std::string_view> members,
                    WriteBatch& batch);

/// Replaces the entry of the key, of any type, with a sorted set of distinct `members`. Without
/// members the key is deleted.
void StoreScores(const LocatedKey& at, std::span<const Scored> members, const CompactLimits& limits,
                 WriteBatch& batch);

/// An end of a range of scores.
struct ScoreBound {
  double score = 0;
  bool excluded = false;
};
/// An end of a range of members, for sets whose scores are all equal.
struct MemberBound {
  enum class Kind : uint8_t { kBeforeAll, kIncluded, kExcluded, kAfterAll };
  Kind kind = Kind::kBeforeAll;
  std::string_view member;
};
/// The ranks of the members from `min` to `max`. O(log size).
[[nodiscard]] ItemRange RanksBetween(const ItemView& set, ScoreBound min, ScoreBound max);
[[nodiscard]] ItemRange RanksBetween(const ItemView& set, MemberBound min, MemberBound max);

/// `count` distinct random members, or all in reverse order if the set has no more.
///   cost  O(count log size) for a small part of the set, else O(size)
[[nodiscard]] std::vector<Scored> SampleScores(const ItemView& set, size_t count,
                                               RandomBits random);

/// How many of `members` Redis would add to `set` (may be nullptr) before converting to a
/// skiplist.
[[nodiscard]] size_t ListpackPrefix(const Entry* set, std::span<const Scored> members,
                                    const CompactLimits& limits);

}  // namespace cloakroom
