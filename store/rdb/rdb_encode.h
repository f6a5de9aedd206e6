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

/// Appends a string in its shortest form: a canonical integer of up to 32 bits, an LZF stream, or
/// the raw bytes. Equal strings may compress differently, because liblzf does not clear its hash
/// table. That table takes 256 KiB of stack.
void AppendRdbString(std::string& out, std::string_view text);

/// Converts a deadline from store time to the wall-clock time that RDB uses.
[[nodiscard]] inline TimeMs RdbDeadline(TimeMs deadline, TimeMs wall_offset_ms) {
  return std::min(ToWall(deadline, wall_offset_ms), kDeadlineMax);
}

/// The oldest RDB version that supports hash field deadlines.
[[nodiscard]] constexpr uint16_t RdbVersionForFieldDeadlines(RdbDialect dialect) {
  return dialect == RdbDialect::kValkey ? kValkeyRdbVersionMin : kRdbVersionWithFieldDeadlines;
}

}  // namespace cloakroom
