#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cloakroom {

/// Logs failed authentications. So that an attacker cannot fill the disk, only the first of each
/// period are logged one by one. The others are counted. Times are from the monotonic clock.
class FailedLogins {
 public:
  static constexpr int64_t kSpanUs = 60'000'000;
  static constexpr uint64_t kNamedMax = 5;  // how many are logged one by one in a period

  /// The client at `address` has sent a wrong password, or an unknown user.
  void Note(std::string_view address, int64_t now_us);
  /// Logs the number of those that were only counted, if their period is over. Called regularly.
  void LogSummary(int64_t now_us);

 private:
  int64_t since_us_ = 0;
  uint64_t failed_ = 0;  // failures since since_us_
  std::string last_;     // the last address that was only counted
};

}  // namespace cloakroom
