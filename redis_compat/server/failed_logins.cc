#include "redis_compat/server/failed_logins.h"

#include <utility>

#include "store/base/log.h"

namespace cloakroom {

void FailedLogins::Record(std::string_view address, int64_t now_us) {
  LogSummary(now_us);
  if (failed_ == 0) since_us_ = now_us;
  if (++failed_ <= kNamedMax)
    Log(LogLevel::kWarning, "Authentication failed: client {}", address);
  else
    last_ = address;
}

void FailedLogins::LogSummary(int64_t now_us) {
  if (failed_ == 0 || now_us - since_us_ < kSpanUs) return;
  const uint64_t failed = std::exchange(failed_, 0);
  if (failed > kNamedMax)
    Log(LogLevel::kWarning, "Authentication failed {} more times within {} s, the last: client {}",
        failed - kNamedMax, kSpanUs / 1'000'000, last_);
}

}  // namespace cloakroom
