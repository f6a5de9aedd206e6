#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/env/clock.h"

namespace cloakroom {

/// Logs failures of operations that are retried. A subject is logged again only when its reason
/// changes, and the total is rate-limited regardless of the number of peers.
class LinkFailureLog {
 public:
  static constexpr int kLinesMax = 20;  // per kSpanUs
  static constexpr int64_t kSpanUs = 10'000'000;

  explicit LinkFailureLog(Clock& clock) : clock_(clock) {}

  /// Logs that `subject` has failed, unless it last failed for the same reason.
  void Report(std::string_view subject, std::string_view reason, Code code = Code::kUnavailable);
  /// The reason of the last failure of `subject`. The message is empty if no failure is known.
  [[nodiscard]] Error ReasonOf(std::string_view subject) const;
  /// Logs that `subject` has recovered, if it had failed.
  void Resolve(std::string_view subject);

 private:
  [[nodiscard]] bool MayLog();

  Clock& clock_;
  std::map<std::string, Error, std::less<>> reasons_;  // by subject
  int64_t since_us_ = 0;
  int lines_ = 0;  // logged since since_us_
};

}  // namespace cloakroom
