#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "client/cli/table/file/header.h"
#include "client/cli/table/meter.h"
#include "client/cli/table/output_file.h"

namespace cloakroom::tables {

/// Tells of the first refused rows, and writes all into a file that can be mended and imported. For
/// a table with a header, that is CSV in UTF-8 with the reason in a first column. For JSON lines, a
/// comment stands above each line.
class RefusedRows {
 public:
  /// `source` is the name of the imported file. With an empty `path`, no file is touched.
  /// `layout` and `meter` must outlive this.
  RefusedRows(std::string source, std::string path, const Layout& layout, const Meter& meter);

  ///   text    the row as the imported file has it
  ///   reason  begins with the line
  [[nodiscard]] Result<void> Add(std::string_view text, std::string_view reason);
  /// Completes the file. Without refused rows, deletes that of an earlier run.
  [[nodiscard]] Result<void> Close();

  [[nodiscard]] uint64_t count() const { return count_; }
  [[nodiscard]] const std::string& path() const { return file_.path(); }

 private:
  const std::string source_;
  const Layout& layout_;
  const Meter& meter_;
  Splitter splitter_;
  OutputFile file_;
  uint64_t count_ = 0;
};

}  // namespace cloakroom::tables
