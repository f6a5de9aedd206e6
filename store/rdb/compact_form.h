#pragma once

#include <cstdint>
#include <string_view>

#include "store/base/function_ref.h"
#include "store/base/result.h"

namespace cloakroom {

/// Redis's compact encodings for small collections. An RDB file stores each as a string. All start
/// with a size or count, and are read from front to back.

/// Called for each element, which is valid only during the call. Returning false stops early.
using CompactVisit = FunctionRef<bool(std::string_view element)>;

/// Each function below calls `visit` for the elements in order. The input is untrusted: reads stay
/// within `compact`, nothing is allocated, and every size and count is checked.
///   errors  kInvalid  malformed, with the offset and what was expected. Some elements may already
///                     have been visited

/// Used since Redis 7.0, and in streams before that:
///   bytes u32 | count u16, 65535: many | entry ... | 0xFF
/// An entry is its encoding, its data, and the size of both, which can be read from the end.
[[nodiscard]] Result<void> ForEachInListpack(std::string_view compact, CompactVisit visit);

/// Used before Redis 7.0:
///   bytes u32 | offset of the last entry u32 | count u16, 65535: many | entry ... | 0xFF
/// An entry is the size of the previous entry, its encoding, and its data.
[[nodiscard]] Result<void> ForEachInZiplist(std::string_view compact, CompactVisit visit);

/// Used for hashes before Redis 2.6:
///   count u8, 254: many | field size, field, value size, spare u8, value, spare bytes ... | 0xFF
/// Sizes from 254 on take five bytes.
[[nodiscard]] Result<void> ForEachInZipmap(std::string_view compact, CompactVisit visit);

/// Sets of integers:  width u32: 2, 4 or 8 | count u32 | integers in ascending order, at least one
[[nodiscard]] Result<void> ForEachInIntset(std::string_view compact, CompactVisit visit);

}  // namespace cloakroom
