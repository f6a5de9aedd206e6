#pragma once

#include <cstddef>
#include <span>

#include "store/operations/data/member_list.h"
#include "store/table/entry.h"

namespace cloakroom {

/// Set operations. `sets` are entries of type kSet. nullptr stands for an absent key, which is
/// an empty set. A small all-integer result is sorted in the same cases as in Redis.

/// The members that all of `sets` have, in the order of the smallest.
///   cost  O(size of the smallest * sets)
[[nodiscard]] MemberList Intersect(std::span<const Entry* const> sets);

/// The size of the intersection, counted up to `limit` (0: no limit).
[[nodiscard]] size_t CountIntersection(std::span<const Entry* const> sets, size_t limit);

/// The members that any of `sets` has. O(sum of the sizes). `seed` keys the hash, as in Distinct.
[[nodiscard]] MemberList Unite(std::span<const Entry* const> sets, uint64_t seed);

/// The members of the first of `sets` that none of the others has.
///   cost  the lesser of O(size of the first * sets) and O(sum of the sizes)
[[nodiscard]] MemberList Subtract(std::span<const Entry* const> sets, uint64_t seed);

}  // namespace cloakroom
