#include "store/uv/line_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <mutex>
#include <system_error>
#include <utility>

#include "store/uv/line_writer.h"

namespace cloakroom {
namespace {

constexpr size_t kQueuedLinesBytesMax = size_t{8} << 20;
constexpr int kAppendFlags = O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC;
constexpr mode_t kLineFileMode = S_IRUSR | S_IWUSR | S_IRGRP;

std::string LastSystemError() { return std::generic_category().message(errno); }

}  // namespace

class LineFile::File {
 public:
  File(std::string path, int descriptor) : path_(std::move(path)), descriptor_(descriptor) {}

  /// Appends lines to the log file. Only the writer thread may call it.
  void Write(std::string_view lines) {
    if (!Reopen()) return RecordLoss(lines, LastSystemError());
    if (std::exchange(is_unchecked_, false)) EndTornLine();
    for (size_t done = 0; done < lines.size();) {
      const ssize_t count = write(descriptor_, lines.data() + done, lines.size() - done);
      if (count < 0 && errno == EINTR) continue;
      if (count <= 0) return GiveUp(lines, done);
      done += static_cast<size_t>(count);
    }
  }

  void RecordLoss(std::string_view lines, std::string cause) {
    const auto count = static_cast<uint64_t>(std::ranges::count(lines, '\n'));
    const std::scoped_lock lock(mutex_);
    losses_ = {losses_.lines + count, std::move(cause)};
  }
  [[nodiscard]] Losses losses() {
    const std::scoped_lock lock(mutex_);
    return losses_;
  }

 private:
  /// Reopens the log file if its path now refers to another file. Returns whether a file is open.
  bool Reopen() {
    struct stat named {};
    struct stat opened {};
    if (stat(path_.c_str(), &named) == 0 && fstat(descriptor_, &opened) == 0 &&
        named.st_ino == opened.st_ino && named.st_dev == opened.st_dev)
      return true;
    if (descriptor_ >= 0) close(descriptor_);
    descriptor_ = open(path_.c_str(), kAppendFlags, kLineFileMode);
    is_unchecked_ = true;
    return descriptor_ >= 0;
  }

  /// Ends a line that a crash has cut short, so that the next one stays readable.
  void EndTornLine() const {
    const off_t size = lseek(descriptor_, 0, SEEK_END);
    const int reader = size > 0 ? open(path_.c_str(), O_RDONLY | O_CLOEXEC) : -1;
    if (reader < 0) return;
    if (char last = 0; pread(reader, &last, 1, size - 1) == 1 && last != '\n')
      std::ignore = write(descriptor_, "\n", 1);
    close(reader);
  }

  /// Called when a write has failed after `done` bytes of `lines`.
  void GiveUp(std::string_view lines, size_t done) {
    RecordLoss(lines.substr(done), LastSystemError());
    const size_t torn = done - (lines.substr(0, done).rfind('\n') + 1);
    if (torn > 0)
      is_unchecked_ =
          ftruncate(descriptor_, lseek(descriptor_, 0, SEEK_END) - static_cast<off_t>(torn)) != 0;
  }

  const std::string path_;
  int descriptor_;
  bool is_unchecked_ = true;  // The file may end with an incomplete line.
  std::mutex mutex_;          // guards losses_
  Losses losses_;
};

Result<std::unique_ptr<LineFile>> LineFile::Open(const std::string& path) {
  const int descriptor = open(path.c_str(), kAppendFlags | O_NONBLOCK, kLineFileMode);
  if (descriptor < 0 && errno != ENXIO)  // ENXIO means that a named pipe has no reader yet.
    return Fail(Code::kIo, "cannot open {}: {}", path, LastSystemError());
  if (descriptor >= 0) fcntl(descriptor, F_SETFL, O_APPEND);
  return std::unique_ptr<LineFile>(new LineFile(std::make_shared<File>(path, descriptor)));
}

LineFile::LineFile(std::shared_ptr<File> file)
    : file_(std::move(file)),
      writer_(new LineWriter([file = file_](std::string_view lines) { file->Write(lines); },
                             kQueuedLinesBytesMax)) {}

LineFile::~LineFile() { writer_->Flush(std::chrono::seconds(2)); }

void LineFile::Append(std::string_view lines) {
  if (!writer_->Queue(lines)) file_->RecordLoss(lines, "writing is too slow");
}

LineSink::Losses LineFile::losses() const { return file_->losses(); }

}  // namespace cloakroom
