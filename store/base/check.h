#pragma once

#include <cstdio>
#include <cstdlib>

namespace cloakroom {

[[noreturn]] inline void CheckFailed(const char* what, const char* file, int line) {
  std::fprintf(stderr, "%s:%d: broken invariant: %s\n", file, line, what);
  std::fflush(stderr);
  std::abort();
}

}  // namespace cloakroom

/// Aborts the process if an invariant does not hold. Compiled into every build.
#define CHECK(condition)                                     \
  (__builtin_expect(!!(condition), 1) ? static_cast<void>(0) \
                                      : ::cloakroom::CheckFailed(#condition, __FILE__, __LINE__))

/// CHECK for the hot path. Compiled into debug and sanitizer builds only.
#ifdef NDEBUG
#define DCHECK(condition) static_cast<void>(0)
#else
#define DCHECK(condition) CHECK(condition)
#endif
