#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "store/base/random_bits.h"
#include "store/collections/set_value.h"
#include "store/op/write_batch.h"
#include "store/operations/data/key.h"
#include "store/operations/data/member_list.h"
#include "store/table/entry.h"

namespace cloakroom {

/// Every function below expects `at.entry` to be nullptr or of type kSet. Callers check it.

/// Adds members, and creates the set if absent. Returns how many are new.
size_t AddMembers(const LocatedKey& at, std::span<const std::string_view> members,
                  WriteBatch& batch);

/// Removes members, and the whole set if none is left. Returns how many of them existed.
size_t RemoveMembers(const LocatedKey& at, std::span<const std::string_view> members,
                     WriteBatch& batch);

/// Moves `member` from one set to another, which is created if absent. Does nothing if both are the
/// same set. Returns whether `member` was in `from`.
bool MoveMember(const LocatedKey& from, const LocatedKey& to, std::string_view member,
                WriteBatch& batch);

/// `count` distinct random members, or all in stored order if the set has no more.
///   cost  O(count) for a small part of the set, else O(size)
[[nodiscard]] MemberList SampleMembers(const LocatedKey& at, size_t count, RandomBits random);

/// Removes `count` distinct random members and returns them. Deletes a set that is left empty.
[[nodiscard]] MemberList PopMembers(const LocatedKey& at, size_t count, RandomBits random,
                                    WriteBatch& batch);

/// Replaces the entry of the key, of any type, with a set of `members`. Without members the key is
/// deleted.
void StoreMembers(const LocatedKey& at, std::span<const std::string_view> members,
                  WriteBatch& batch);

}  // namespace cloakroom
