#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/time.h"
#include "store/rdb/rdb_format.h"

namespace cloakroom {

/// Appends a length in the shortest of the forms that RdbCursor::Length reads.
void AppendRdbLength(std::string& out, uint64_t length);

/// Appends a string in its shortest form: an integer of up to 32 bits in strict form, an LZF
/// stream, or the string as it is. Equal strings may give different streams, because liblzf does
/// not clear its hash table. That table takes 256 KiB of the stack.
void AppendRdbString(std::string& out, std::string_view text);

/// A deadline as a dump has it: by the wall clock, which is `ahead_ms` ahead of store time.
[[nodiscard]] inline TimeMs RdbDeadline(TimeMs deadline, TimeMs ahead_ms) {
  return std::min(ToWall(deadline, ahead_ms), kDeadlineMax);
}

/// The oldest version of the format that has deadlines of hash fields.
[[nodiscard]] constexpr uint16_t RdbVersionForFieldDeadlines(RdbDialect dialect) {
  return dialect == RdbDialect::kValkey ? kValkeyRdbVersionMin : kRdbVersionWithFieldDeadlines;
}

}  // namespace cloakroom
