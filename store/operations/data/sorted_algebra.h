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
  const Entry* entry = nullptr;  // a sorted set; a set, whose scores are 1; nullptr: it is empty
  double weight = 1;

  [[nodiscard]] size_t size() const;
};

/// How the weighted scores of a member in several sets become one. kCount adds up the weights.
enum class Aggregate : uint8_t { kSum, kMin, kMax, kCount };

/// A result, in the order of a sorted set. It is valid until the keyspace changes.
struct ScoredList {
  std::vector<Scored> members;
  MemberList names;  // holds those that an input had to spell out
};

/// `seed` keys a temporary hash table.
[[nodiscard]] ScoredList UniteScores(std::vector<WeightedSet> sets, Aggregate aggregate,
                                     uint64_t seed);
/// Stops when it has found `count_max` members.
[[nodiscard]] ScoredList IntersectScores(std::vector<WeightedSet> sets, Aggregate aggregate,
                                         size_t count_max);
/// The members that only the first set has, with their scores there.
[[nodiscard]] ScoredList SubtractScores(const std::vector<WeightedSet>& sets, uint64_t seed);

}  // namespace cloakroom
