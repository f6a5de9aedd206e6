#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace cloakroom {

/// The encoding of a small set of integers:
///
///   width u8 (2, 4 or 8) | integers of that width, signed, little-endian, ascending
///
/// The width fits the widest integer that the set has ever held. IsWellFormedIntset validates
/// untrusted input. All other functions assume valid input.

/// Whether the untrusted `bytes` are a valid, non-empty intset. O(size).
[[nodiscard]] bool IsWellFormedIntset(std::string_view bytes);

/// The number of integers. O(1).
[[nodiscard]] size_t IntsetSize(std::string_view intset);
/// The integer at `index`, in ascending order. Precondition: index < size. O(1).
[[nodiscard]] int64_t IntsetAt(std::string_view intset, size_t index);
/// O(log size).
[[nodiscard]] bool IntsetContains(std::string_view intset, int64_t value);

/// Adds `value` to `intset`, which may be an empty string. False if already present. O(size).
bool IntsetAdd(std::string& intset, int64_t value);
/// Removes `value` in place from the `size` bytes at `intset`. Returns the new size in bytes, which
/// is unchanged if `value` was absent. O(size).
[[nodiscard]] size_t IntsetRemove(char* intset, size_t size, int64_t value);

}  // namespace cloakroom
