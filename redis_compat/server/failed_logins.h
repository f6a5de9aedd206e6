#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cloakroom {

/// Logs failed authentications. Only the first few in each period are logged individually and the
/// rest are counted, so an attacker cannot fill the disk. Times come from the monotonic clock.
class FailedLogins {
 public:
  static constexpr int64_t kSpanUs = 60'000'000;
  static constexpr uint64_t kNamedMax = 5;  // failures logged individually per period

  /// Records that the client at `address` sent a wrong password or an unknown account name.
  void Record(std::string_view address, int64_t now_us);
  /// Logs the number of suppressed failures once the period is over. Call periodically.
  void LogSummary(int64_t now_us);

 private:
  int64_t since_us_ = 0;
  uint64_t failed_ = 0;  // failures since since_us_
  std::string last_;     // the address of the last suppressed failure
};

}  // namespace cloakroom
