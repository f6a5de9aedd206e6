#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/cli/table/file/columns.h"
#include "client/cli/table/file/options.h"
#include "client/cli/table/file/sheet_cells.h"
#include "client/cli/table/file/splitter.h"
#include "client/cli/table/file/text_file.h"

namespace cloakroom::tables {

/// The detected structure of an input file.
struct Layout {
  bool is_json = false;  // each row names its own columns
  Dialect dialect;
  Columns columns;
  Apostrophes apostrophes = Apostrophes::kNone;
  bool is_plain_csv = false;  // written by a known program, so the dialect is not inferred
  bool is_firebase = false;
  bool may_have_stray_quotes = false;  // cells may contain unescaped quotes, as in SQLite's lists
  size_t cells_max = 0;                // per row; more cells mean that columns have shifted
  std::string model;                   // in a Django dump, the only model to import
  uint64_t header_line = 0;            // 0: there is no header
  uint64_t first_line = 1;             // rows start at or after this line
  bool has_quoted_header = false;
  bool has_crlf = false;
  bool has_only_cr = false;
  std::vector<std::string> remarks;  // assumptions to report to the user
};

/// Detects the separator and the header from the first records. SettleDialect detects the rest.
///   errors  kInvalid  the header is missing or unusable
[[nodiscard]] Result<Layout> FindHeader(TextFile& file, const FileOptions& options);

/// Infers whether the file uses backslash escapes, quoting, and NULL for missing values.
/// Exporters differ in these, and telling them apart takes the whole file. Adds to
/// `layout.remarks` if another reading is also plausible. For a Django dump, chooses the model.
///   errors  kInvalid  neither the file nor `options` determine the dialect
[[nodiscard]] Result<void> SettleDialect(TextFile& file, const FileOptions& options,
                                         Layout& layout);

}  // namespace cloakroom::tables
