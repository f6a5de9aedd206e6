#pragma once

#include <cstdint>

#include "client/cli/table/file/splitter.h"
#include "client/cli/table/file/text_file.h"
#include "store/base/function_ref.h"

namespace cloakroom::tables {

/// Reads `file` from the start and calls `take` for each record until it returns false. Skips
/// blank records and those that start before `first_line`. A record is valid only during the call.
///   errors  kInvalid  a record exceeds kRecordBytesMax, or a JSON document has unbalanced brackets
///           any error from `file` or `take`
[[nodiscard]] Result<void> ForEachRecord(TextFile& file, const Dialect& dialect,
                                         uint64_t first_line,
                                         FunctionRef<Result<bool>(Record& record)> take);

}  // namespace cloakroom::tables
