#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace cloakroom {

/// A small set of integers as bytes:
///
///   width u8 (2, 4 or 8) | integers of that width, signed, little-endian, ascending
///
/// The width is that of the widest integer that the set has ever held. IsWellFormedIntset checks
/// bytes from outside once. All other functions trust them.

/// Whether `bytes`, which come from outside, are a well-formed set and not empty. O(size).
[[nodiscard]] bool IsWellFormedIntset(std::string_view bytes);

/// How many integers the set has. O(1).
[[nodiscard]] size_t IntsetSize(std::string_view intset);
/// The integer at `index`, in ascending order. Precondition: index < size. O(1).
[[nodiscard]] int64_t IntsetAt(std::string_view intset, size_t index);
/// O(log size).
[[nodiscard]] bool IntsetContains(std::string_view intset, int64_t value);

/// Adds `value` to `intset`, which may be an empty string. False: the set had it already. O(size).
bool IntsetAdd(std::string& intset, int64_t value);
/// Removes `value` in place from the set in the `size` bytes at `intset`. Returns how many bytes
/// are left, which is `size` if the set did not have `value`. O(size).
[[nodiscard]] size_t IntsetRemove(char* intset, size_t size, int64_t value);

}  // namespace cloakroom
