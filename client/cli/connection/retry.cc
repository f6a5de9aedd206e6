#include "client/cli/connection/retry.h"

#include <algorithm>

#include "client/cli/connection/calls.h"

namespace cloakroom {

bool IsTransientReply(std::string_view error) {
  constexpr std::string_view kCodes[] = {"TRYAGAIN", "UNCERTAIN", "CLUSTERDOWN", "PARTIAL",
                                         "LOADING",  "BUSY",      "MASTERDOWN",  "NOREPLICAS"};
  return std::ranges::count(kCodes, error.substr(0, error.find(' '))) > 0 &&
         !IsUnknownToNode(error);
}

Result<void> FailureStreak::Add(TimeMs now_ms, TimeMs patience_ms, std::string_view reason) {
  if (!began_ms_) began_ms_ = now_ms;
  if (now_ms - *began_ms_ < patience_ms) return {};
  return Fail(Code::kUnavailable, "gave up after {} s: {}", patience_ms / 1000, reason);
}

Result<void> Retry(Clock& clock, TimeMs patience_ms, FunctionRef<Result<void>()> attempt,
                   FunctionRef<Result<void>(const Error& error)> pause) {
  for (FailureStreak failures;;) {
    Result<void> done = attempt();
    if (done) return done;
    const Error& error = done.error();
    const bool is_transient = error.code == Code::kUnavailable ||
                              (error.code == Code::kVerbatim && IsTransientReply(error.message));
    if (!is_transient) return done;
    TRY_VOID(failures.Add(clock.MonotonicUs() / 1000, patience_ms, error.message));
    TRY_VOID(pause(error));
  }
}

}  // namespace cloakroom
