#pragma once

#include <cstdint>
#include <string_view>

#include "store/base/function_ref.h"
#include "store/base/result.h"

namespace cloakroom {

/// The packed forms of Redis's small collections. In dump files each is the contents of a string.
/// All begin with a size or count, and are read from front to back.

/// Gets the next element, which is valid during the call only. False ends the walk early.
using PackedVisit = FunctionRef<bool(std::string_view element)>;

/// Each function below calls `visit` with the elements in order. The bytes come from outside, so no
/// read leaves `packed`, and nothing is allocated. Every size and count must agree with the
/// contents.
///   errors  kInvalid  malformed: where in `packed`, and what was expected. Some elements may have
///           been visited.

/// Used since Redis 7.0, and in streams before that:
///   bytes u32 | count u16, 65535: many | entry ... | 0xFF
/// An entry is its encoding, its data, and the size of both, which can be read from the end.
[[nodiscard]] Result<void> ForEachInListpack(std::string_view packed, PackedVisit visit);

/// Used before Redis 7.0:
///   bytes u32 | offset of the last entry u32 | count u16, 65535: many | entry ... | 0xFF
/// An entry is the size of the entry before, its encoding, and its data.
[[nodiscard]] Result<void> ForEachInZiplist(std::string_view packed, PackedVisit visit);

/// Used for hashes before Redis 2.6:
///   count u8, 254: many | field size, field, value size, spare u8, value, spare bytes ... | 0xFF
/// Sizes from 254 on take five bytes.
[[nodiscard]] Result<void> ForEachInZipmap(std::string_view packed, PackedVisit visit);

/// Sets of integers:  width u32: 2, 4 or 8 | count u32 | integers in ascending order, at least one
[[nodiscard]] Result<void> ForEachInIntset(std::string_view packed, PackedVisit visit);

}  // namespace cloakroom
