#pragma once

#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/rdb/rdb_format.h"
#include "store/rdb/rdb_sink.h"
#include "store/rdb/redis_form.h"
#include "store/table/entry.h"

namespace cloakroom {

/// Appends the dump payload of the value in `entry`. DUMP answers with it, and Redis 7.0 and later
/// restore it. It has neither key nor deadline. A hash whose fields have deadlines needs Redis 7.4
/// or Valkey 9, as `dialect` says. Precondition: a key that lives. O(size).
void AppendDump(std::string& out, const Entry& entry, const RdbTimes& times, RdbDialect dialect);

/// Whether `payload` has a version that we read, and a right checksum or none.
[[nodiscard]] bool DumpIsIntact(std::string_view payload);

/// The type of the value in `payload`, or nullptr if it does not begin with one that we know.
[[nodiscard]] const RdbType* FindDumpType(std::string_view payload);

/// Hands the value in `payload` to `sink`, as the value of a key without name and deadline.
///   precondition  DumpIsIntact(payload)
///   errors        kInvalid      malformed, with bytes left over, or an empty collection
///                 kUnavailable  it has metadata of modules, or a type of a newer server
///                 kNoMemory     a compressed string is longer than `unpacked_bytes_max`
///                 and those of the sink
[[nodiscard]] Result<void> ReadDump(std::string_view payload, RdbSink& sink,
                                    size_t unpacked_bytes_max = SIZE_MAX);

}  // namespace cloakroom
