#include "client/cli/table/output_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "store/base/text/utf8.h"

namespace cloakroom::tables {

// Closes the file before removing it, because a network share may refuse to remove or rename an
// open file.
OutputFile::~OutputFile() {
  file_.reset();
  if (!partial_path_.empty()) unlink(partial_path_.c_str());
}

tl::unexpected<Error> OutputFile::Failed() const {
  return Fail(Code::kIo, "cannot write {}: {}", path_ == "-" ? "the output" : path_,
              std::strerror(errno));
}

Result<void> OutputFile::Open() {
  struct stat info {};
  int fd = -1;
  if (path_ == "-") {
    fd = dup(STDOUT_FILENO);
  } else if (lstat(path_.c_str(), &info) == 0 && !S_ISREG(info.st_mode)) {
    fd = open(path_.c_str(), O_WRONLY | O_CREAT | O_TRUNC, 0600);
  } else {
    partial_path_ = path_ + ".partial";
    unlink(partial_path_.c_str());  // a killed run may have left a partial file
    fd = open(partial_path_.c_str(), O_WRONLY | O_CREAT | O_EXCL, 0600);
  }
  if (fd >= 0) file_.reset(fdopen(fd, "w"));
  if (file_ == nullptr) return Failed();
  is_terminal_ = isatty(fd) != 0;
  return {};
}

Result<void> OutputFile::Write(std::string_view row) {
  std::string printable;
  if (is_terminal_) {
    AppendPrintable(printable, row.substr(0, row.size() - 1));
    printable += '\n';
    has_escaped_ |= printable != row;
    row = printable;
  }
  if (std::fwrite(row.data(), 1, row.size(), file_.get()) != row.size()) return Failed();
  return {};
}

Result<void> OutputFile::Close() {
  const bool is_partial = !partial_path_.empty();
  if (std::fflush(file_.get()) != 0 || (is_partial && fsync(fileno(file_.get())) != 0) ||
      std::fclose(file_.release()) != 0 ||
      (is_partial && std::rename(partial_path_.c_str(), path_.c_str()) != 0))
    return Failed();
  partial_path_.clear();
  return {};
}

}  // namespace cloakroom::tables
