#pragma once

#include <iconv.h>

#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "store/base/result.h"

namespace cloakroom::tables {

struct CloseFile {
  void operator()(std::FILE* file) const { std::fclose(file); }
};
using FilePtr = std::unique_ptr<std::FILE, CloseFile>;

/// Creates an unnamed read-write file in TMPDIR.
[[nodiscard]] Result<FilePtr> TemporaryFile();
/// Opens a file or a pipe for reading. "-" is standard input.
[[nodiscard]] Result<FilePtr> OpenInput(const std::string& path);

/// Reads a file in chunks and in several passes, converting it to UTF-8 and dropping any byte order
/// mark. A pipe is copied to a temporary file as far as it has been read.
class TextFile {
 public:
  ///   encoding  an iconv name; empty: that of the byte order mark, or else UTF-8
  ///   errors    kInvalid  the encoding is unknown or contradicts the byte order mark, or the file
  ///                       is a workbook or an archive
  [[nodiscard]] static Result<TextFile> Open(FilePtr file, const std::string& encoding);

  void Rewind();
  /// Appends the next chunk to `out`. Returns false at the end of the file.
  ///   errors  kInvalid  a line is not in the file's encoding
  [[nodiscard]] Result<bool> Read(std::string& out);

  /// Sets a callback that receives the fraction of the file read so far, once per chunk. It is not
  /// called until a pipe has ended.
  void Watch(std::function<void(double share)> watcher) { watcher_ = std::move(watcher); }
  [[nodiscard]] bool has_byte_order_mark() const { return has_byte_order_mark_; }

 private:
  struct CloseConverter {
    void operator()(void* converter) const { iconv_close(static_cast<iconv_t>(converter)); }
  };
  [[nodiscard]] Result<void> ChooseEncoding(std::string_view head, const std::string& given);
  [[nodiscard]] Result<bool> ReadBytes(std::string& out);
  /// Moves the valid characters at the start of `unconverted_` to `out`.
  void Convert(bool is_last, std::string& out);
  void CountLines(std::string_view text);
  /// The error for the current line. `example` is an encoding to suggest.
  [[nodiscard]] tl::unexpected<Error> WrongEncoding(std::string_view example) const;

  FilePtr file_;
  FilePtr pipe_;  // supplies what follows the end of `file_`; nullptr: `file_` is complete
  int64_t size_bytes_ = 0;
  int64_t read_bytes_ = 0;
  std::string encoding_;
  std::unique_ptr<void, CloseConverter> converter_;  // nullptr: the file is in UTF-8
  std::string unconverted_;
  uint64_t line_ = 1;  // of the first unconverted byte
  bool follows_cr_ = false;
  bool has_byte_order_mark_ = false;
  std::function<void(double)> watcher_;
};

}  // namespace cloakroom::tables
