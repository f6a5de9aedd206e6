#pragma once

#include <cstdint>

#include "client/cli/table/file/splitter.h"
#include "client/cli/table/file/text_file.h"
#include "store/base/function_ref.h"

namespace cloakroom::tables {

/// Reads `file` from its beginning. Leaves out records that are blank, or begin before the line
/// `first_line`. A record is valid during its call of `take`, which returns whether to go on.
///   errors  kInvalid  a record has more than 8 MiB, or the brackets of a JSON document do not
///   match
///           those of the file and of `take`
[[nodiscard]] Result<void> ForEachRecord(TextFile& file, const Dialect& dialect,
                                         uint64_t first_line,
                                         FunctionRef<Result<bool>(Record& record)> take);

}  // namespace cloakroom::tables
