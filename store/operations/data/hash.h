#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/collections/hash_value.h"
#include "store/op/write_batch.h"
#include "store/operations/data/key.h"
#include "store/table/entry.h"

namespace cloakroom {

/// Every function below expects `at.entry` to be nullptr or of type kHash. Callers check it.
/// Fields that have expired at `now` count as absent.

/// Sets fields, and creates the hash if absent. If a field is given twice, its last value counts.
/// The fields lose their deadlines.
///   fields_values  field, value, field, value, ...; at least one pair
///   returns        how many fields are new
///   cost           one lookup per pair
size_t SetFields(const LocatedKey& at, std::span<const std::string_view> fields_values, TimeMs now,
                 WriteBatch& batch);

/// Sets fields as SetFields does, but those that exist keep their deadlines.
void ReplaceValues(const LocatedKey& at, std::span<const std::string_view> fields_values,
                   TimeMs now, WriteBatch& batch);

/// Sets `field` unless it exists. Returns whether it was set.
bool SetFieldIfAbsent(const LocatedKey& at, std::string_view field, std::string_view value,
                      TimeMs now, WriteBatch& batch);

/// Deletes fields, and the whole hash if none is left. Returns how many of them existed.
size_t DeleteFields(const LocatedKey& at, std::span<const std::string_view> fields, TimeMs now,
                    WriteBatch& batch);

/// Adds `by` to the integer in `field`, which keeps its deadline. An absent field counts as 0.
///   returns  the sum
///   errors   kInvalid     the value is not an integer in strict form
///            kOutOfRange  the sum does not fit 64 bits
[[nodiscard]] Result<int64_t> IncrementField(const LocatedKey& at, std::string_view field,
                                             int64_t by, TimeMs now, WriteBatch& batch);

/// Adds `by` to the floating-point number in `field`. An absent field counts as 0. Precondition:
/// `by` is finite.
///   returns  the sum as it is stored
///   errors   kInvalid     the value is not a number
///            kOutOfRange  the sum is NaN or infinite
[[nodiscard]] Result<std::string> IncrementFieldFloat(const LocatedKey& at, std::string_view field,
                                                      long double by, TimeMs now,
                                                      WriteBatch& batch);

/// `count` distinct random fields with their values, or all if the hash has no more. A compact
/// hash yields them in stored order. The views are valid until the next Apply.
///   cost  O(count) for a small part of a large hash, else O(size)
[[nodiscard]] std::vector<Element> SampleFields(const LocatedKey& at, size_t count, TimeMs now,
                                                RandomBits random);

}  // namespace cloakroom
