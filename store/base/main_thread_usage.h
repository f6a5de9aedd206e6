#pragma once

#include <sys/resource.h>
#include <unistd.h>

namespace cloakroom {

/// The CPU usage of the main thread. The kernel reports it only to that thread, so a StandbyThread
/// gets the most recent reading.
[[nodiscard]] inline rusage MainThreadUsage() {
  static rusage usage{};
  if (gettid() == getpid()) getrusage(RUSAGE_THREAD, &usage);
  return usage;
}

}  // namespace cloakroom
