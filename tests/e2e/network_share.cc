// An LD_PRELOAD library for cloakroom-cli that imitates a strict SMB server: it refuses to rename
// or remove an open file, or a directory that contains one.

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <string>

namespace {

bool RefusesOpen(const char* path) {
  std::array<char, PATH_MAX> name{};
  if (realpath(path, name.data()) == nullptr) return false;
  const std::string prefix = std::string(name.data()) + '/';
  for (int fd = 0; fd < 256; ++fd) {
    const std::string link = "/proc/self/fd/" + std::to_string(fd);
    const ssize_t size = readlink(link.c_str(), name.data(), name.size());
    if (size < 0 || !(std::string(name.data(), size) + '/').starts_with(prefix)) continue;
    errno = EACCES;
    return true;
  }
  return false;
}

}  // namespace

// NOLINTBEGIN(readability-identifier-naming,readability-inconsistent-declaration-parameter-name)
extern "C" int rename(const char* from, const char* to) {
  return RefusesOpen(from) || RefusesOpen(to) ? -1 : renameat(AT_FDCWD, from, AT_FDCWD, to);
}

extern "C" int unlink(const char* path) {
  return RefusesOpen(path) ? -1 : unlinkat(AT_FDCWD, path, 0);
}

extern "C" int remove(const char* path) {
  if (RefusesOpen(path)) return -1;
  return unlinkat(AT_FDCWD, path, 0) == 0 ? 0 : unlinkat(AT_FDCWD, path, AT_REMOVEDIR);
}
// NOLINTEND(readability-identifier-naming,readability-inconsistent-declaration-parameter-name)
