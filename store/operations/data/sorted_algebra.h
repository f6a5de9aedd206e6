#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "store/collections/scored.h"
#include "store/operations/data/member_list.h"
#include "store/table/entry.h"

namespace cloakroom {

/// An input of a union, intersection or difference of sorted sets.
struct WeightedSet {
  const Entry* entry = nullptr;  // a sorted set, a set (all scores 1), or nullptr (empty)
  double weight = 1;

  [[nodiscard]] size_t size() const;
};

/// How a member's weighted scores from several sets are combined. kCount sums the weights.
enum class Aggregate : uint8_t { kSum, kMin, kMax, kCount };

/// A result, in the order of a sorted set. It is valid until the keyspace changes.
struct ScoredList {
  std::vector<Scored> members;
  MemberList names;  // owns the text of members that come from intsets
};

/// `seed` keys a temporary hash table.
[[nodiscard]] ScoredList UniteScores(std::vector<WeightedSet> sets, Aggregate aggregate,
                                     uint64_t seed);
[[nodiscard]] ScoredList IntersectScores(std::vector<WeightedSet> sets, Aggregate aggregate);
/// The size of the intersection. Stops when it has found `count_max` members.
[[nodiscard]] size_t CountCommon(std::vector<WeightedSet> sets, size_t count_max);
/// The members that only the first set has, with their scores in it.
[[nodiscard]] ScoredList SubtractScores(const std::vector<WeightedSet>& sets, uint64_t seed);

}  // namespace cloakroom
