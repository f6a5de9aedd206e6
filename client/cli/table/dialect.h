#pragma once

#include "client/cli/table/header.h"

namespace cloakroom::tables {

/// Decides whether backslashes escape, quotes enclose and NULL means no value. The programs that
/// write tables differ in these, and only the whole file can show which of them has written it.
/// Adds a note where the other choice is plausible too. For a Django dump, decides the model.
///   errors  kInvalid  the file does not show it, and `options` do not say it
[[nodiscard]] Result<void> SettleDialect(TextFile& file, const FileOptions& options,
                                         Layout& layout);

}  // namespace cloakroom::tables
