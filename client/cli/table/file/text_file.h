#pragma once

#include <iconv.h>

#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <string>

#include "store/base/result.h"

namespace cloakroom::tables {

struct CloseFile {
  void operator()(std::FILE* file) const { std::fclose(file); }
};
using FilePtr = std::unique_ptr<std::FILE, CloseFile>;

/// Creates an unnamed read-write file in TMPDIR.
[[nodiscard]] Result<FilePtr> TemporaryFile();
/// Opens a file for repeated reading. A pipe is first copied to disk. "-" is standard input.
[[nodiscard]] Result<FilePtr> OpenForPasses(const std::string& path);

/// Reads a file in chunks, converting it to UTF-8 and dropping any byte order mark. Bytes that
/// are invalid in the file's encoding come out as invalid UTF-8.
class TextFile {
 public:
  /// Features that the text may contain. Later passes need not look for those that are false.
  struct Marks {
    bool backslash = true;
    bool quote = true;
    bool null_word = true;
    bool invalid = true;
  };

  /// Detects the encoding. May read the whole file, because even the last byte can rule out UTF-8.
  ///   encoding  an iconv name; empty: detect UTF-8, UTF-16, UTF-32 or Windows-1252
  ///   errors    kInvalid  the encoding is unknown, or the file is a workbook or an archive
  [[nodiscard]] static Result<TextFile> Open(FilePtr file, const std::string& encoding);

  void Rewind();
  /// Appends the next chunk to `out`. Returns false at the end of the file.
  [[nodiscard]] Result<bool> Read(std::string& out);

  /// Sets a callback that receives the fraction of the file read so far, once per chunk.
  void Watch(std::function<void(double share)> watcher) { watcher_ = std::move(watcher); }
  [[nodiscard]] const std::string& encoding() const { return encoding_; }
  [[nodiscard]] const Marks& marks() const { return marks_; }
  /// Valid after the first Read.
  [[nodiscard]] bool has_byte_order_mark() const { return has_byte_order_mark_; }

 private:
  struct CloseConverter {
    void operator()(void* converter) const { iconv_close(static_cast<iconv_t>(converter)); }
  };
  [[nodiscard]] Result<bool> ReadBytes(std::string& out);
  /// Scans the file to set `marks_` and to distinguish UTF-8 from Windows-1252.
  [[nodiscard]] Result<std::string> Scan();
  void Convert(bool is_last, std::string& out);

  FilePtr file_;
  int64_t size_bytes_ = 0;
  int64_t read_bytes_ = 0;
  std::string encoding_;
  std::unique_ptr<void, CloseConverter> converter_;  // nullptr: the file is in UTF-8
  std::string unconverted_;
  Marks marks_;
  bool has_byte_order_mark_ = false;
  std::function<void(double)> watcher_;
};

}  // namespace cloakroom::tables
