#include "store/uv/out_of_memory.h"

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

[[noreturn]] void ExitOutOfMemory() {
  constexpr std::string_view kLine =
      "Out of memory: an allocation failed. Lower maxmemory, or raise the limit of the process\n";
  constexpr unsigned kLogSeconds = 5;
  alarm(kLogSeconds);  // this thread may hold a lock that logging needs
  if (void* const reserve = reserve_for_log.exchange(nullptr)) {
    std::free(reserve);
    LogLine(LogLevel::kWarning, kLine.substr(0, kLine.size() - 1));
  } else {  // logging has failed too, or another thread is at it
    std::ignore = write(STDERR_FILENO, kLine.data(), kLine.size());
    sleep(1);
  }
  _exit(1);
}

}  // namespace

void ReportFailedAllocations() {
  constexpr size_t kLogReserveBytes = size_t{128} << 10;
  reserve_for_log = std::malloc(kLogReserveBytes);
  std::set_new_handler(ExitOutOfMemory);
  struct sigaction on_abort {};
  on_abort.sa_flags = SA_RESETHAND;
  on_abort.sa_handler = [](int signal) {
    if (errno == ENOMEM) ExitOutOfMemory();
    std::raise(signal);
  };
  sigaction(SIGABRT, &on_abort, nullptr);
}

}  // namespace cloakroom
