#include "redis_compat/config/config_file.h"

#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <utility>

namespace cloakroom {
namespace {

constexpr mode_t kNewFileMode = 0600;

tl::unexpected<Error> Failed(std::string_view what, const std::string& path) {
  return Fail(Code::kUnavailable, "{} '{}': {}", what, path, std::strerror(errno));
}

Result<std::string> ReadAll(int fd, const std::string& path) {
  std::string text;
  char part[16 * 1024];
  while (true) {
    const ssize_t got = ::read(fd, part, sizeof part);
    if (got == 0) return text;
    if (got > 0)
      text.append(part, static_cast<size_t>(got));
    else if (errno != EINTR)
      return Failed("can't read config file", path);
  }
}

/// Writes `text` at `offset`, and syncs the file.
Result<void> WriteAll(int fd, size_t offset, std::string_view text, const std::string& path) {
  for (size_t done = 0; done < text.size();) {
    const ssize_t put =
        ::pwrite(fd, text.data() + done, text.size() - done, static_cast<off_t>(offset + done));
    if (put >= 0)
      done += static_cast<size_t>(put);
    else if (errno != EINTR)
      return Failed("can't write config file", path);
  }
  if (::fsync(fd) != 0) return Failed("can't sync config file", path);
  return {};
}

std::string FolderOf(const std::string& path) {
  const size_t slash = path.rfind('/');
  return slash == std::string::npos ? "." : path.substr(0, slash);
}

/// Syncs the directory of `path`, without which a rename is not durable.
void SyncFolderOf(const std::string& path) {
  const int fd = ::open((FolderOf(path) + "/").c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return;
  ::fsync(fd);
  ::close(fd);
}

/// The paths that `pattern` matches, in order.
std::vector<std::string> PathsMatching(const std::string& pattern) {
  glob_t found{};
  std::vector<std::string> paths;
  if (::glob(pattern.c_str(), 0, nullptr, &found) == 0)
    paths.assign(found.gl_pathv, found.gl_pathv + found.gl_pathc);
  ::globfree(&found);
  return paths;
}

std::vector<std::string> PathsOf(const Include& include) {
  const std::string& pattern = include.pattern;
  const bool is_glob = pattern.find_first_of("*?[") != std::string::npos;
  std::vector<std::string> places = {pattern};
  if (!pattern.starts_with('/')) {
    if (!include.dir.empty()) places.push_back(include.dir + "/" + pattern);
    if (!is_glob) places.push_back(FolderOf(include.from) + "/" + pattern);
  }
  for (const std::string& place : places) {
    if (!is_glob && ::access(place.c_str(), F_OK) == 0) return {place};
    if (!is_glob) continue;
    if (std::vector<std::string> paths = PathsMatching(place); !paths.empty()) return paths;
  }
  if (is_glob) return {};
  // A missing include file is reported when the caller reads it.
  return {pattern};
}

/// Overwrites an open file with `text`. The file is first padded with empty lines, so a full disk
/// is detected before any old byte changes. It is truncated last, so no old line remains after the
/// new ones. On failure, the old content is restored.
Result<void> Overwrite(int fd, std::string_view text, const std::string& path) {
  TRY(const std::string old, ReadAll(fd, path));
  std::string padded(text);
  padded.resize(std::max(text.size(), old.size()), '\n');
  Result<void> done = WriteAll(fd, old.size(), std::string(padded.size() - old.size(), '\n'), path);
  if (done) {
    done = WriteAll(fd, 0, padded, path);
    if (!done) static_cast<void>(WriteAll(fd, 0, old, path));
  }
  // A failed truncation is harmless, because it only leaves trailing empty lines.
  if (::ftruncate(fd, static_cast<off_t>(done ? text.size() : old.size())) == 0) ::fsync(fd);
  return done;
}

Result<void> WriteInPlace(const std::string& path, std::string_view text) {
  const int fd = ::open(path.c_str(), O_RDWR | O_CLOEXEC);
  if (fd < 0) return Failed("can't write config file", path);
  Result<void> done = Overwrite(fd, text, path);
  ::close(fd);
  return done;
}

/// Whether `error` means that a directory entry cannot be created or replaced.
bool IsPinned(int error) {
  return error == EBUSY || error == EXDEV || error == EROFS || error == EACCES || error == EPERM;
}

}  // namespace

Result<std::string> ReadConfigFile(const std::string& path) {
  if (path == "-") return ReadAll(STDIN_FILENO, path);
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return Failed("can't open config file", path);
  Result<std::string> text = ReadAll(fd, path);
  ::close(fd);
  return text;
}

Result<std::vector<ConfigFile>> ReadIncludedFiles(const Include& include) {
  std::vector<ConfigFile> files;
  for (std::string& path : PathsOf(include)) {
    TRY(std::string text, ReadConfigFile(path));
    files.push_back({std::move(path), std::move(text)});
  }
  return files;
}

Result<void> ReplaceFile(const std::string& path, std::string_view text) {
  const std::string target = AbsolutePath(path);
  struct stat old {};
  const bool exists = ::stat(target.c_str(), &old) == 0;
  std::string temporary = target + ".XXXXXX";
  const int fd = ::mkostemp(temporary.data(), O_CLOEXEC);
  if (fd < 0 && exists && IsPinned(errno)) return WriteInPlace(target, text);
  if (fd < 0) return Failed("can't create", temporary);
  // Only root can change a file's owner. Other users may still be able to preserve its group.
  if (exists && ::fchown(fd, old.st_uid, old.st_gid) != 0)
    static_cast<void>(!::fchown(fd, static_cast<uid_t>(-1), old.st_gid));
  Result<void> written = WriteAll(fd, 0, text, temporary);
  if (written && ::fchmod(fd, exists ? old.st_mode & 07777 : kNewFileMode) != 0)
    written = Failed("can't set the mode of", temporary);
  ::close(fd);
  if (written && ::rename(temporary.c_str(), target.c_str()) == 0) {
    SyncFolderOf(target);
    return {};
  }
  // Keep the temporary file until the overwrite has finished, so that a crash leaves a complete
  // copy.
  if (written)
    written = IsPinned(errno) ? WriteInPlace(target, text) : Failed("can't rename over", target);
  ::unlink(temporary.c_str());
  return written;
}

std::string AbsolutePath(const std::string& path) {
  char* const resolved = realpath(path.c_str(), nullptr);
  std::string absolute = resolved != nullptr ? resolved : path;
  std::free(resolved);
  return absolute;
}

}  // namespace cloakroom
