#pragma once

#include <string>
#include <string_view>

#include "client/cli/table/file/text_file.h"

namespace cloakroom::tables {

/// A file that only its owner may read, since rows have hashes of passwords. It gets its name when
/// it is complete. "-" is standard output; that, pipes and devices are written directly.
class OutputFile {
 public:
  explicit OutputFile(std::string path) : path_(std::move(path)) {}
  ~OutputFile();
  OutputFile(const OutputFile&) = delete;
  OutputFile& operator=(const OutputFile&) = delete;

  // The errors of these name the file.
  [[nodiscard]] Result<void> Open();
  /// Writes a row that ends with a line feed. A terminal gets other control characters as \xHH.
  [[nodiscard]] Result<void> Write(std::string_view row);
  [[nodiscard]] Result<void> Close();

  [[nodiscard]] bool is_open() const { return file_ != nullptr; }
  [[nodiscard]] bool is_terminal() const { return is_terminal_; }
  /// Whether a terminal has got a row that differs from what a file would have.
  [[nodiscard]] bool has_escaped() const { return has_escaped_; }
  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  [[nodiscard]] tl::unexpected<Error> Failed() const;

  const std::string path_;
  std::string partial_path_;  // empty: nothing is to be renamed
  FilePtr file_;
  bool is_terminal_ = false;
  bool has_escaped_ = false;
};

}  // namespace cloakroom::tables
