#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "store/collections/item_sequence.h"
#include "store/op/write_batch.h"
#include "store/operations/data/key.h"

namespace cloakroom {

// Unless it says otherwise, a function below expects `at.entry` to be nullptr or a list.

/// An end of a list, or of a sorted set, whose front has the least scores.
enum class End : uint8_t { kFront, kBack };

/// The `count` items at an end of `size`, or all if there are no more.
[[nodiscard]] inline ItemRange RangeAt(End end, size_t count, size_t size) {
  count = std::min(count, size);
  return {end == End::kFront ? 0 : size - count, count};
}

/// The items from `start` to `stop`, both included, of `size`. Negative ones count from the back.
[[nodiscard]] ItemRange RangeBetween(int64_t start, int64_t stop, size_t size);

/// Adds the elements one after the other at an end, and creates the list if absent.
void PushElements(const LocatedKey& at, End end, std::span<const std::string_view> elements,
                  WriteBatch& batch);

/// Visits the indexes of the elements that equal `wanted`, as long as `visit` returns true. Looks
/// only at `looked_max` elements, beginning at `from`.
void FindElements(const ItemView& list, std::string_view wanted, End from, size_t looked_max,
                  FunctionRef<bool(size_t index)> visit);

/// Removes up to `count_max` elements that equal `wanted`, beginning at `from`. Returns how many.
size_t RemoveElements(const LocatedKey& at, std::string_view wanted, End from, size_t count_max,
                      WriteBatch& batch);

/// Moves the element at an end of `from`, which exists, to an end of `to`. The two may be the same
/// list. Returns the element.
std::string_view MoveElement(const LocatedKey& from, End from_end, const LocatedKey& to, End to_end,
                             WriteBatch& batch);

}  // namespace cloakroom
