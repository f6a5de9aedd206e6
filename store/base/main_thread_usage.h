#pragma once

#include <sys/resource.h>
#include <unistd.h>

namespace cloakroom {

/// The processor time of the main thread, for whoever runs the loop. The kernel tells it only to
/// that thread, so a StandbyThread gets the last reading.
[[nodiscard]] inline rusage MainThreadUsage() {
  static rusage usage{};
  if (gettid() == getpid()) getrusage(RUSAGE_THREAD, &usage);
  return usage;
}

}  // namespace cloakroom
