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

// Unless stated otherwise, the functions below expect `at.entry` to be nullptr or a list.

/// An end of a list or sorted set. The front of a sorted set has the lowest scores.
enum class End : uint8_t { kFront, kBack };

/// The range of up to `count` items at one end of a sequence of `size` items.
[[nodiscard]] inline ItemRange RangeAt(End end, size_t count, size_t size) {
  count = std::min(count, size);
  return {end == End::kFront ? 0 : size - count, count};
}

/// The range `start` to `stop` (inclusive) of `size` items. Negative indexes count from the back.
[[nodiscard]] ItemRange RangeBetween(int64_t start, int64_t stop, size_t size);

/// Pushes the elements in order at one end, and creates the list if absent.
void PushElements(const LocatedKey& at, End end, std::span<const std::string_view> elements,
                  WriteBatch& batch);

/// Visits the indexes of the elements that equal `wanted`, while `visit` returns true. Examines
/// at most `looked_max` elements, beginning at `from`.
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
