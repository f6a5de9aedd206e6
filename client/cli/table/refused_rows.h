#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "client/cli/format/meter.h"
#include "client/cli/table/file/header.h"
#include "client/cli/table/output_file.h"

namespace cloakroom::tables {

/// Reports the first few refused rows, and writes all of them to a file that can be corrected
/// and reimported. Tabular input yields UTF-8 CSV with the reason in the first column. JSON
/// Lines input yields the same lines, each preceded by a comment.
class RefusedRows {
 public:
  /// `source` is the imported file's name. If `path` is empty, no file is written or deleted.
  /// `layout` and `meter` must outlive this object.
  /// If the import was given an `encoding`, the file gets a byte order mark, so that the same
  /// option cannot garble it.
  RefusedRows(std::string source, std::string path, std::string_view encoding, const Layout& layout,
              const Meter& meter);

  /// Records a refused row. `text` is the row as it appears in the input, and `reason` starts with
  /// its line number.
  [[nodiscard]] Result<void> Add(std::string_view text, std::string_view reason);
  /// Finishes the file. If no rows were refused, deletes the file left by an earlier run.
  [[nodiscard]] Result<void> Close();

  [[nodiscard]] uint64_t count() const { return count_; }
  [[nodiscard]] const std::string& path() const { return file_.path(); }

 private:
  const std::string source_;
  const std::string_view mark_;
  const Layout& layout_;
  const Meter& meter_;
  Splitter splitter_;
  OutputFile file_;
  uint64_t count_ = 0;
};

}  // namespace cloakroom::tables
