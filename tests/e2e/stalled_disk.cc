// A library to preload into a server, which simulates a disk that stalls. A write waits while the
// file "writes" in the server's directory is locked, a sync while "syncs" is, that of a directory
// while "names" is, and a log line while "lines" is. A thread that must wait puts its id into that
// file.

#include <fcntl.h>
#include <sched.h>
#include <sys/file.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstdio>

// glibc's clone. ThreadSanitizer intercepts the usual name, and takes the child for a fork.
extern "C" int RawClone(int (*run)(void*), void* stack, int flags, void* data,
                        ...) __asm__("__clone");

namespace {

/// No signal interrupts a wait for the disk. Nor does it interrupt that for a child of CLONE_VFORK.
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
