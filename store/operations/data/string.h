#pragma once

#include <cstdint>
#include <limits>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/op/write_batch.h"
#include "store/operations/data/key.h"
#include "store/table/entry.h"

namespace cloakroom {

/// The maximum size of a string entry, regardless of the configured limit.
inline constexpr uint64_t kStringBytesMax = std::numeric_limits<uint32_t>::max();

/// Every function below expects `at.entry` to be nullptr or of type kString. Callers check it.

/// Sets the key to `value` with `deadline`, and replaces an entry of any type. kNoDeadline: the
/// key never expires. A deadline that is not after `now` deletes the key. Only then is
/// `at.entry` read, so a plain SET need not look the key up. O(value size).
void SetString(const LocatedKey& at, std::string_view value, TimeMs deadline, TimeMs now,
               WriteBatch& batch);

/// Adds `by` to the integer at the key, and keeps its deadline. An absent key counts as 0.
///   returns  the sum
///   errors   kInvalid     the value is not an integer in strict form
///            kOutOfRange  the sum does not fit 64 bits
[[nodiscard]] Result<int64_t> IncrementString(const LocatedKey& at, int64_t by, WriteBatch& batch);

/// Adds `by` to the floating-point number at the key, and keeps its deadline. Absent counts as 0.
///   returns  the sum as it is stored
///   errors   kInvalid     the value is not a number
///            kOutOfRange  the sum is NaN or infinite
[[nodiscard]] Result<std::string> IncrementStringFloat(const LocatedKey& at, long double by,
                                                       WriteBatch& batch);

/// Appends `bytes`, and creates the key if absent. Returns the new length.
///   errors  kTooLong  an existing string would grow beyond `bytes_max`
[[nodiscard]] Result<uint64_t> AppendString(const LocatedKey& at, std::string_view bytes,
                                            uint64_t bytes_max, WriteBatch& batch);

/// Overwrites the string from `offset` on, and fills a gap with zeros. Creates the key if absent.
/// Empty `bytes` change nothing. Returns the new length.
///   errors  kTooLong  the string would end beyond `bytes_max`
[[nodiscard]] Result<uint64_t> WriteString(const LocatedKey& at, uint64_t offset,
                                           std::string_view bytes, uint64_t bytes_max,
                                           WriteBatch& batch);

/// Sets the key to `value`, and keeps its deadline. Unless the string shrinks, it logs only the
/// first `head_bytes`, which must be 1 to value.size(), and the ranges that differ.
void PatchString(const LocatedKey& at, std::string_view value, size_t head_bytes,
                 WriteBatch& batch);

/// The bytes from `first` to `last` (inclusive). Negative indexes count from the end: -1 is the
/// last byte. Indexes outside the string are ignored.
[[nodiscard]] std::string_view StringRange(std::string_view value, int64_t first, int64_t last);

/// The reply of OBJECT ENCODING for the string in `entry`: "int", "embstr" or "raw".
[[nodiscard]] std::string_view StringEncoding(const Entry& entry);

}  // namespace cloakroom
