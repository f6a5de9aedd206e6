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

/// Confirms ENOMEM with a test allocation, because errno may be left over from an earlier failure.
bool IsMemoryExhausted() {
  constexpr size_t kProbeBytes = size_t{8} << 20;
  return errno == ENOMEM && mmap(nullptr, kProbeBytes, PROT_READ | PROT_WRITE,
                                 MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) == MAP_FAILED;
}

[[noreturn]] void ExitOutOfMemory() {
  constexpr std::string_view kMessage =
      "Out of memory: an allocation failed. Lower maxmemory, or raise the limit of the process\n";
  constexpr unsigned kLogSeconds = 5;
  alarm(kLogSeconds);  // Logging may deadlock on a lock that this thread already holds.
  if (void* const reserve = reserve_for_log.exchange(nullptr)) {
    std::free(reserve);
    flush_queued_lines();  // Flush first, because a full log queue would drop the message.
    LogLine(LogLevel::kWarning, kMessage.substr(0, kMessage.size() - 1));
    flush_queued_lines();
  } else {  // Logging has also failed, or another thread is already reporting the error.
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
