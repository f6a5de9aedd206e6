#pragma once

#include <string>
#include <string_view>

#include "client/cli/table/text_file.h"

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
  [[nodiscard]] Result<void> Write(std::string_view bytes);
  [[nodiscard]] Result<void> Close();

  [[nodiscard]] bool is_open() const { return file_ != nullptr; }
  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  [[nodiscard]] tl::unexpected<Error> Failed() const;

  const std::string path_;
  std::string partial_path_;  // empty: nothing is to be renamed
  FilePtr file_;
};

}  // namespace cloakroom::tables
