#pragma once

#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/image/rdb_encode.h"
#include "store/image/rdb_sink.h"
#include "store/table/entry.h"

namespace cloakroom {

/// Appends the dump payload of the value in `entry`. DUMP answers with it, and Redis 7.0 and later
/// restore it. It has neither key nor deadline. A hash whose fields have deadlines needs Redis 7.4
/// or Valkey 9, as `dialect` says. Precondition: a string, hash or set that lives. O(size).
void AppendDump(std::string& out, const Entry& entry, const RdbTimes& times, RdbDialect dialect);

/// Whether `payload` has a right checksum and a version that we read.
[[nodiscard]] bool DumpIsIntact(std::string_view payload);

/// Hands the value in `payload` to `sink`, as the value of a key without name and deadline.
///   precondition  DumpIsIntact(payload)
///   errors        kInvalid      malformed, with bytes left over, or an empty collection
///                 kUnavailable  a release candidate has written it, and we cannot read it
///                 and those of the sink
[[nodiscard]] Result<void> ReadDump(std::string_view payload, RdbSink& sink);

}  // namespace cloakroom
