// An LD_PRELOAD library that simulates a stalled disk. A test stalls an operation by locking a file
// in the server's directory: "writes" for writes, "syncs" for file syncs, "names" for directory
// syncs, and "lines" for log messages. A blocked thread writes its id to the locked file.

#include <fcntl.h>
#include <sched.h>
#include <sys/file.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstdio>

// An alias of glibc's clone(). ThreadSanitizer intercepts clone() and mistakes it for a fork.
extern "C" int RawClone(int (*run)(void*), void* stack, int flags, void* data,
                        ...) __asm__("__clone");

namespace {

/// Waits for the lock in a CLONE_VFORK child, so that signals cannot interrupt the caller, just as
/// they cannot interrupt disk I/O.
void LockUninterruptibly(int fd) {
  const auto lock = [](void* gate) {
    syscall(SYS_dup3, *static_cast<int*>(gate), 0, 0);
    closefrom(1);  // the child must not keep the server's sockets and locks
    return flock(0, LOCK_SH);
  };
  alignas(16) std::array<char, size_t{32} << 10> stack{};
  waitpid(RawClone(lock, stack.end(), CLONE_VM | CLONE_VFORK, &fd), nullptr, __WALL);
}

void Pass(const char* gate) {
  const int fd = open(gate, O_WRONLY | O_APPEND | O_CLOEXEC);
  if (fd < 0) return;
  if (flock(fd, LOCK_SH | LOCK_NB) != 0) {
    dprintf(fd, "%d\n", gettid());
    LockUninterruptibly(fd);
  }
  close(fd);
}

}  // namespace

extern "C" ssize_t pwrite64(int fd, const void* buf, size_t n, off64_t offset) {
  Pass("writes");
  return syscall(SYS_pwrite64, fd, buf, n, offset);
}

extern "C" ssize_t write(int fd, const void* buf, size_t n) {
  if (fd == STDOUT_FILENO) Pass("lines");
  return syscall(SYS_write, fd, buf, n);
}

extern "C" int fsync(int fd) {
  Pass("names");
  return static_cast<int>(syscall(SYS_fsync, fd));
}

extern "C" int fdatasync(int fildes) {
  Pass("syncs");
  return static_cast<int>(syscall(SYS_fdatasync, fildes));
}
