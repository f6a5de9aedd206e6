#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "store/env/clock.h"

namespace cloakroom {

/// Log lines about what is tried again and again. A reason is logged once, and again after another
/// one. However many peers there are, the lines are limited.
class LinkTroubles {
 public:
  static constexpr int kLinesMax = 20;  // in kSpanUs
  static constexpr int64_t kSpanUs = 10'000'000;

  explicit LinkTroubles(Clock& clock) : clock_(clock) {}

  /// Logs that `subject` has failed, unless it last failed for the same reason.
  void Report(std::string_view subject, std::string_view reason);
  /// Why `subject` has failed last. Empty: it works, as far as is known.
  [[nodiscard]] std::string ReasonOf(std::string_view subject) const;
  /// Logs that `subject` works, if it has failed.
  void Resolve(std::string_view subject);

 private:
  [[nodiscard]] bool MayLog();

  Clock& clock_;
  std::map<std::string, std::string, std::less<>> reasons_;  // by subject
  int64_t since_us_ = 0;
  int lines_ = 0;  // since then
};

}  // namespace cloakroom
