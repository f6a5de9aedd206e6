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

/// A file without a name in TMPDIR, for writing and reading.
[[nodiscard]] Result<FilePtr> TemporaryFile();
/// Opens a file that can be read more than once. A pipe is copied first. "-" is standard input.
[[nodiscard]] Result<FilePtr> OpenForPasses(const std::string& path);

/// The text of a file in UTF-8, piece by piece and without a byte order mark. Bytes that mean
/// nothing in the file's encoding arrive as invalid UTF-8.
class TextFile {
 public:
  /// What the text may contain. If a member is false, no pass needs to look for it.
  struct Marks {
    bool backslash = true;
    bool quote = true;
    bool null_word = true;
    bool invalid = true;
  };

  /// May read the whole file, because its last byte can show that it is not UTF-8.
  ///   encoding  a name that iconv knows; empty: UTF-8, UTF-16, UTF-32 or Windows-1252
  ///   errors    kInvalid  the encoding is unknown, or the file is a workbook or an archive
  [[nodiscard]] static Result<TextFile> Open(FilePtr file, const std::string& encoding);

  void Rewind();
  /// Appends the next piece to `out`. False: the file has ended.
  [[nodiscard]] Result<bool> Read(std::string& out);

  /// Has `watcher` called at each piece, with the share of the file that has been read.
  void Watch(std::function<void(double share)> watcher) { watcher_ = std::move(watcher); }
  [[nodiscard]] const std::string& encoding() const { return encoding_; }
  [[nodiscard]] const Marks& marks() const { return marks_; }
  /// Known after the first Read.
  [[nodiscard]] bool has_byte_order_mark() const { return has_byte_order_mark_; }

 private:
  struct CloseConverter {
    void operator()(void* converter) const { iconv_close(static_cast<iconv_t>(converter)); }
  };
  [[nodiscard]] Result<bool> ReadBytes(std::string& out);
  /// Sets `marks_`, and tells UTF-8 from Windows-1252.
  [[nodiscard]] Result<std::string> Survey();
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
