#pragma once

#include <sys/types.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "store/base/result.h"

namespace cloakroom::incident {

/// Reads the lines of a file or pipe once. The program gzip decompresses a file in its format.
/// Messages of errors complete a sentence whose subject is the file.
class LineSource {
 public:
  /// A longer line loses its beginning. Text that a crash has damaged precedes the next record.
  static constexpr size_t kLineBytesMax = size_t{1} << 20;

  /// "-" is standard input.
  [[nodiscard]] static Result<std::unique_ptr<LineSource>> Open(const std::string& path);
  ~LineSource();
  LineSource(const LineSource&) = delete;
  LineSource& operator=(const LineSource&) = delete;

  /// Reads a line without its line feed, which is valid until the next call.
  ///   returns  false at the end
  ///   errors   kIo; kInvalid if the file is not text in UTF-8
  [[nodiscard]] Result<bool> Next(std::string_view& line);

  /// Equal for all names of one file.
  [[nodiscard]] std::pair<dev_t, ino_t> identity() const { return identity_; }

 private:
  explicit LineSource(int fd) : fd_(fd) {}
  [[nodiscard]] Result<void> StartGzip();
  /// Appends to `buffer_`, or sets `is_at_end_`.
  [[nodiscard]] Result<void> Fill();

  int fd_;
  pid_t gzip_ = 0;  // 0: none is running
  std::pair<dev_t, ino_t> identity_;
  std::string buffer_;
  size_t taken_bytes_ = 0;
  bool is_at_start_ = true;
  bool is_at_end_ = false;
};

}  // namespace cloakroom::incident
