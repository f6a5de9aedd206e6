#include "client/cli/incident/line_source.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>

namespace cloakroom::incident {
namespace {

constexpr std::string_view kGzipMagic = "\x1F\x8B";

Result<void> CheckIsPlainText(std::string_view head) {
  constexpr std::pair<std::string_view, std::string_view> kCompressed[] = {
      {kGzipMagic, "zcat"},
      {"\x28\xB5\x2F\xFD", "zstdcat"},
      {"\xFD\x37zXZ", "xzcat"},
      {"BZh", "bzcat"}};
  for (const auto& [magic, program] : kCompressed)
    if (head.starts_with(magic))
      return Fail(Code::kInvalid, "is compressed: pass it as <({} FILE)", program);
  if (head.starts_with("\xFF\xFE") || head.starts_with("\xFE\xFF"))
    return Fail(Code::kInvalid, "is in UTF-16: pass it as <(iconv -f UTF-16 -t UTF-8 FILE)");
  return {};
}

}  // namespace

Result<std::unique_ptr<LineSource>> LineSource::Open(const std::string& path) {
  const int fd = path == "-" ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
                             : open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return Fail(Code::kIo, "cannot be opened: {}", std::strerror(errno));
  std::unique_ptr<LineSource> source(new LineSource(fd));
  struct stat info {};
  if (fstat(fd, &info) != 0) return Fail(Code::kIo, "cannot be read: {}", std::strerror(errno));
  source->identity_ = {info.st_dev, info.st_ino};
  std::string head(kGzipMagic.size(), '\0');
  if (pread(fd, head.data(), head.size(), 0) > 0 && head == kGzipMagic)
    TRY_VOID(source->StartGzip());
  return source;
}

LineSource::~LineSource() {
  if (gzip_ != 0 && kill(gzip_, SIGKILL) == 0) waitpid(gzip_, nullptr, 0);
  close(fd_);
}

Result<void> LineSource::StartGzip() {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0)
    return Fail(Code::kIo, "cannot be decompressed: {}", std::strerror(errno));
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, fd_, STDIN_FILENO);
  posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
  std::string program = "gzip", option = "-dc";
  const std::array<char*, 3> argv = {program.data(), option.data(), nullptr};
  pid_t child = 0;
  const int error = posix_spawnp(&child, argv[0], &actions, nullptr, argv.data(), environ);
  posix_spawn_file_actions_destroy(&actions);
  close(ends[1]);
  close(std::exchange(fd_, ends[0]));
  if (error != 0)
    return Fail(Code::kIo, "is compressed, and gzip cannot be run: {}", std::strerror(error));
  gzip_ = child;
  return {};
}

Result<bool> LineSource::Next(std::string_view& line) {
  size_t end = buffer_.find('\n', taken_bytes_);
  while (end == buffer_.npos && !is_at_end_) {
    const size_t kept_bytes =
        std::min(buffer_.size() - std::exchange(taken_bytes_, 0), kLineBytesMax);
    buffer_.erase(0, buffer_.size() - kept_bytes);
    TRY_VOID(Fill());
    end = buffer_.find('\n', kept_bytes);
  }
  if (taken_bytes_ >= buffer_.size()) return false;
  line = std::string_view(buffer_).substr(taken_bytes_, end - taken_bytes_);
  taken_bytes_ += line.size() + 1;
  return true;
}

Result<void> LineSource::Fill() {
  std::array<char, 32 << 10> piece;
  const ssize_t size = read(fd_, piece.data(), piece.size());
  if (size < 0) return Fail(Code::kIo, "cannot be read: {}", std::strerror(errno));
  buffer_.append(piece.data(), static_cast<size_t>(size));
  if (std::exchange(is_at_start_, false)) TRY_VOID(CheckIsPlainText(buffer_));
  is_at_end_ = size == 0;
  int status = 0;
  if (is_at_end_ && gzip_ != 0) waitpid(std::exchange(gzip_, 0), &status, 0);
  if (status != 0) return Fail(Code::kIo, "is damaged: gzip cannot decompress all of it");
  return {};
}

}  // namespace cloakroom::incident
