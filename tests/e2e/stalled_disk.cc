// A library to preload into a server, which simulates a disk that stalls. A write waits while the
// file "writes" in the server's directory is locked, and a sync while "syncs" is. A thread that
// must wait puts its id into that file.

#include <fcntl.h>
#include <sys/file.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdio>

namespace {

void Pass(const char* gate) {
  const int fd = open(gate, O_WRONLY | O_APPEND | O_CLOEXEC);
  if (fd < 0) return;
  if (flock(fd, LOCK_SH | LOCK_NB) != 0) {
    dprintf(fd, "%d\n", gettid());
    flock(fd, LOCK_SH);
  }
  close(fd);
}

}  // namespace

extern "C" ssize_t pwrite64(int fd, const void* buf, size_t n, off64_t offset) {
  Pass("writes");
  return syscall(SYS_pwrite64, fd, buf, n, offset);
}

extern "C" int fdatasync(int fildes) {
  Pass("syncs");
  return static_cast<int>(syscall(SYS_fdatasync, fildes));
}
