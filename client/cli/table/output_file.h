#pragma once

#include <string>
#include <string_view>

#include "client/cli/table/file/text_file.h"

namespace cloakroom::tables {

/// An output file that only its owner can read, since rows contain password hashes. It is renamed
/// into place when complete. Standard output ("-"), pipes and devices are written directly.
class OutputFile {
 public:
  explicit OutputFile(std::string path) : path_(std::move(path)) {}
  ~OutputFile();
  OutputFile(const OutputFile&) = delete;
  OutputFile& operator=(const OutputFile&) = delete;

  // Errors from these methods include the file name.
  [[nodiscard]] Result<void> Open();
  /// Writes a newline-terminated row. On a terminal, escapes other control characters as \xHH.
  [[nodiscard]] Result<void> Write(std::string_view row);
  [[nodiscard]] Result<void> Close();

  [[nodiscard]] bool is_open() const { return file_ != nullptr; }
  [[nodiscard]] bool is_terminal() const { return is_terminal_; }
  /// Whether Write has escaped any character for the terminal.
  [[nodiscard]] bool has_escaped() const { return has_escaped_; }
  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  [[nodiscard]] tl::unexpected<Error> Failed() const;

  const std::string path_;
  std::string partial_path_;  // the temporary file; empty: `path_` is written directly
  FilePtr file_;
  bool is_terminal_ = false;
  bool has_escaped_ = false;
};

}  // namespace cloakroom::tables
