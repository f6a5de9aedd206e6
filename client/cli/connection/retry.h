#pragma once

#include <optional>
#include <string_view>

#include "store/base/function_ref.h"
#include "store/base/result.h"
#include "store/base/time.h"
#include "store/env/clock.h"

namespace cloakroom {

/// Whether the cause of an error reply passes by itself. The command may have been executed.
[[nodiscard]] bool IsTransientReply(std::string_view error);

/// The failures of one operation since it last succeeded.
class FailureStreak {
 public:
  /// Records a failure.
  ///   errors  kUnavailable  the first failure is `patience_ms` old; the message quotes `reason`
  [[nodiscard]] Result<void> Add(TimeMs now_ms, TimeMs patience_ms, std::string_view reason);

 private:
  std::optional<TimeMs> began_ms_;
};

/// Calls `attempt`, which must be safe to repeat, until it succeeds. After a transient error, which
/// is kUnavailable or a transient reply as kVerbatim, calls `pause` to wait and to reconnect.
///   errors  any other error of `attempt`; any error of `pause`; see FailureStreak::Add
[[nodiscard]] Result<void> Retry(Clock& clock, TimeMs patience_ms,
                                 FunctionRef<Result<void>()> attempt,
                                 FunctionRef<Result<void>(const Error& error)> pause);

}  // namespace cloakroom
