#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/rdb/rdb_format.h"
#include "store/rdb/rdb_sink.h"
#include "store/rdb/redis_form.h"
#include "store/table/entry.h"

namespace cloakroom {

/// Appends the DUMP payload of `entry`, which has neither key nor deadline. Redis 7.0 and later can
/// restore it. A hash with field deadlines needs Redis 7.4 or Valkey 9, depending on `dialect`. The
/// key must not have expired. O(size).
void AppendDump(std::string& out, const Entry& entry, const RdbTimes& times, RdbDialect dialect,
                ListpackForm form = ListpackForm::kOld);

/// Whether `payload` has a correct checksum or none. Its version may be of any age.
[[nodiscard]] bool DumpIsIntact(std::string_view payload);

/// The type of the value in `payload`, or nullptr if it is unknown.
[[nodiscard]] const RdbType* FindDumpType(std::string_view payload);

/// The name of the type in `payload`, if that is known but cannot be restored. O(size) for a
/// stream.
[[nodiscard]] std::optional<std::string_view> UnsupportedTypeIn(std::string_view payload);

/// Passes the value in `payload` to `sink`, as a key without a name or deadline.
///   precondition  DumpIsIntact(payload)
///   errors        kInvalid      malformed, trailing bytes, or an empty collection
///                 kUnavailable  module metadata, or a type from a newer server
///                 kNoMemory     a compressed string is longer than `plain_bytes_max`
///                 and the sink's errors
[[nodiscard]] Result<void> ReadDump(std::string_view payload, RdbSink& sink,
                                    size_t plain_bytes_max = SIZE_MAX);

}  // namespace cloakroom
