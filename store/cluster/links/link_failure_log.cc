#include "store/cluster/links/link_failure_log.h"

#include <cstddef>

#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr size_t kSubjectsMax = 1000;

}  // namespace

/// Applies the rate limit for logging link failures. A suppressed failure is logged when it recurs.
bool LinkFailureLog::MayLog() {
  const int64_t now_us = clock_.MonotonicUs();
  if (now_us - since_us_ >= kSpanUs) {
    since_us_ = now_us;
    lines_ = 0;
  }
  return lines_++ < kLinesMax;
}

void LinkFailureLog::Report(std::string_view subject, std::string_view reason, Code code) {
  const auto known = reasons_.find(subject);
  if ((known != reasons_.end() && known->second.message == reason) || !MayLog()) return;
  if (reasons_.size() >= kSubjectsMax) reasons_.clear();
  reasons_.insert_or_assign(std::string(subject), Error{code, std::string(reason)});
  Log(LogLevel::kWarning, "{} failed: {}", subject, reason);
}

Error LinkFailureLog::ReasonOf(std::string_view subject) const {
  const auto known = reasons_.find(subject);
  return known == reasons_.end() ? Error{} : known->second;
}

void LinkFailureLog::Resolve(std::string_view subject) {
  const auto known = reasons_.find(subject);
  if (known == reasons_.end()) return;
  reasons_.erase(known);
  Log(LogLevel::kNotice, "{} works again", subject);
}

}  // namespace cloakroom
