#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/function_ref.h"
#include "store/rdb/rdb_format.h"
#include "store/table/entry.h"

namespace cloakroom {

/// Appends a length in the shortest of the forms that RdbCursor::Length reads.
void AppendRdbLength(std::string& out, uint64_t length);

/// Appends a string in its shortest form: an integer of up to 32 bits in strict form, an LZF
/// stream, or the string as it is. Equal strings may give different streams, because liblzf does
/// not clear its hash table. That table takes 256 KiB of the stack.
void AppendRdbString(std::string& out, std::string_view text);

/// When values are written. Hash fields that are dead by then are left out.
struct RdbTimes {
  TimeMs now = 0;
  TimeMs ahead_ms = 0;  // the wall clock less store time
};

/// The type number with which AppendRdbValue writes the value of `entry`. Small hashes are
/// listpacks, sets of integers are intsets. Redis 7.0 knows all types but those of hashes whose
/// fields have deadlines. Only for these does `dialect` matter.
///   precondition  a string, hash or set that lives at `now`
[[nodiscard]] uint8_t RdbTypeOf(const Entry& entry, TimeMs now, RdbDialect dialect);

/// The oldest version of the format that has deadlines of hash fields.
[[nodiscard]] constexpr uint16_t RdbVersionForFieldDeadlines(RdbDialect dialect) {
  return dialect == RdbDialect::kValkey ? kValkeyRdbVersionMin : kRdbVersionWithFieldDeadlines;
}

/// Appends the value as `type`, which RdbTypeOf has returned. Calls `spill` after each element of a
/// large collection. That may remove what is in `out`. O(size).
void AppendRdbValue(std::string& out, const Entry& entry, uint8_t type, const RdbTimes& times,
                    FunctionRef<void()> spill);

}  // namespace cloakroom
