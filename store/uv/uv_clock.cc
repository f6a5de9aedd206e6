#include "store/uv/uv_clock.h"

#include <sys/timex.h>
#include <uv.h>

#include <ctime>
#include <fstream>
#include <string>
#include <utility>

namespace cloakroom {
namespace {

int64_t ReadUs(clockid_t clock) {
  timespec now{};
  clock_gettime(clock, &now);
  return int64_t{now.tv_sec} * 1'000'000 + now.tv_nsec / 1000;
}

}  // namespace

TimeMs UvClock::WallMs() { return WallUs() / 1000; }
int64_t UvClock::WallUs() { return ReadUs(CLOCK_REALTIME); }
int64_t UvClock::MonotonicUs() { return ReadUs(CLOCK_MONOTONIC); }
int64_t UvClock::BootUs() { return ReadUs(CLOCK_BOOTTIME); }

/// A time namespace shifts CLOCK_BOOTTIME, so its offsets are part of the boot id.
std::string UvClock::BootId() {
  std::string id;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> id;
  std::ifstream offsets("/proc/self/timens_offsets");
  for (std::string clock, seconds, nanoseconds; offsets >> clock >> seconds >> nanoseconds;)
    if (clock == "boottime" && (seconds != "0" || nanoseconds != "0"))
      id.append(1, '+').append(seconds).append(1, '.').append(nanoseconds);
  return id;
}

bool UvClock::IsSynchronised() {
  timex state{};
  return adjtimex(&state) >= 0 && (state.status & STA_UNSYNC) == 0;
}

/// Sums the CPU time of all threads that run the event loop, so that the result never decreases.
int64_t UvClock::ThreadCpuUs() {
  static int64_t total_us = 0;
  thread_local int64_t counted_us = 0;
  const int64_t own_us = ReadUs(CLOCK_THREAD_CPUTIME_ID);
  total_us += own_us - std::exchange(counted_us, own_us);
  return total_us;
}

void UvClock::Sleep(TimeMs span_ms) { uv_sleep(static_cast<unsigned>(span_ms)); }

}  // namespace cloakroom
