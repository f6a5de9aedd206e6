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

/// Where and how a file has its rows.
struct Layout {
  bool is_json = false;  // then each row names its own columns
  Dialect dialect;
  Columns columns;
  Apostrophes apostrophes = Apostrophes::kNone;
  bool is_plain_csv = false;  // its writer is known, so its rows need not show the dialect
  bool is_firebase = false;
  bool may_have_stray_quotes = false;  // its writer may not quote cells, as SQLite's lists do not
  size_t cells_max = 0;                // of a row; more would mean that its cells have shifted
  std::string model;                   // of a Django dump; objects of other models are skipped
  uint64_t header_line = 0;            // 0: there is no header
  uint64_t first_line = 1;             // rows begin here or later
  bool has_quoted_header = false;
  bool has_crlf = false;
  bool has_only_cr = false;
  std::vector<std::string> notes;  // what was assumed, for the user to know
};

/// Finds the separator and the header among the first records. Leaves quotes, escapes and the word
/// for null to SettleDialect.
///   errors  kInvalid  there is no header, or it cannot be used
[[nodiscard]] Result<Layout> FindHeader(TextFile& file, const FileOptions& options);

/// Decides whether backslashes escape, quotes enclose and NULL means no value. The programs that
/// write tables differ in these, and only the whole file can show which of them has written it.
/// Adds a note where the other choice is plausible too. For a Django dump, decides the model.
///   errors  kInvalid  the file does not show it, and `options` do not say it
[[nodiscard]] Result<void> SettleDialect(TextFile& file, const FileOptions& options,
                                         Layout& layout);

}  // namespace cloakroom::tables
