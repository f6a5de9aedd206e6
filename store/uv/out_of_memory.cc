#include "store/uv/out_of_memory.h"

#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <new>
#include <string_view>
#include <tuple>

#include "store/base/log.h"

namespace cloakroom {
namespace {

std::atomic<void*> reserve_for_log = nullptr;
void (*flush_queued_lines)() = nullptr;

/// errno alone is not enough: it may be left over from an earlier, handled failure.
bool IsMemoryExhausted() {
  constexpr size_t kProbeBytes = size_t{8} << 20;
  return errno == ENOMEM && mmap(nullptr, kProbeBytes, PROT_READ | PROT_WRITE,
                                 MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) == MAP_FAILED;
}

[[noreturn]] void ExitOutOfMemory() {
  constexpr std::string_view kMessage =
      "Out of memory: an allocation failed. Lower maxmemory, or raise the limit of the process\n";
  constexpr unsigned kLogSeconds = 5;
  alarm(kLogSeconds);  // this thread may hold a lock that logging needs
  if (void* const reserve = reserve_for_log.exchange(nullptr)) {
    std::free(reserve);
    flush_queued_lines();  // a full queue would drop the line
    LogLine(LogLevel::kWarning, kMessage.substr(0, kMessage.size() - 1));
    flush_queued_lines();
  } else {  // logging has failed too, or another thread is at it
    std::ignore = write(STDERR_FILENO, kMessage.data(), kMessage.size());
    sleep(2);
  }
  _exit(1);
}

}  // namespace

void ReportFailedAllocations(void (*flush_log)()) {
  flush_queued_lines = flush_log;
  constexpr size_t kLogReserveBytes = size_t{128} << 10;
  reserve_for_log = std::malloc(kLogReserveBytes);
  std::set_new_handler(ExitOutOfMemory);
  struct sigaction on_abort {};
  on_abort.sa_flags = SA_RESETHAND;
  on_abort.sa_handler = [](int signal) {
    if (IsMemoryExhausted()) ExitOutOfMemory();
    std::raise(signal);
  };
  sigaction(SIGABRT, &on_abort, nullptr);
}

}  // namespace cloakroom
