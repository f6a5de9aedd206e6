#include "redis_compat/server/graceful_shutdown.h"

#include <algorithm>
#include <utility>

#include "store/base/log.h"

namespace cloakroom {

GracefulShutdown::GracefulShutdown(Clock& clock, const Clients& clients, Persistence* persistence,
                                   std::function<void()> end_links)
    : clock_(clock),
      clients_(clients),
      persistence_(persistence),
      end_links_(std::move(end_links)) {}

void GracefulShutdown::Begin(int64_t timeout_us, int64_t linger_us) {
  stage_ = Stage::kSendingReplies;
  progress_us_ = clock_.MonotonicUs();
  until_us_ = progress_us_ + timeout_us;
  not_before_us_ = progress_us_ + std::min(linger_us, timeout_us);
  unsent_bytes_ = clients_.UnsentBytes();
}

void GracefulShutdown::Advance() {
  if (stage_ != Stage::kSendingReplies || AwaitsClients()) return;
  if (unsent_bytes_ > 0)
    Log(LogLevel::kWarning, "{} bytes of replies were not read by their clients", unsent_bytes_);
  end_links_();
  stage_ = Stage::kEndingLog;
  EndLog();
}

bool GracefulShutdown::AwaitsClients() {
  const int64_t now_us = clock_.MonotonicUs();
  const size_t unsent_bytes = clients_.UnsentBytes();
  if (unsent_bytes < unsent_bytes_) progress_us_ = now_us;
  unsent_bytes_ = unsent_bytes;
  return now_us < not_before_us_ ||
         (unsent_bytes > 0 && now_us < until_us_ && now_us - progress_us_ < kQuietUs);
}

void GracefulShutdown::EndLog() {
  if (persistence_ == nullptr) {
    if (stopped_) stopped_();
    return;
  }
  persistence_->Stop([this](const Result<void>& result) {
    if (!result)
      Log(LogLevel::kWarning, "The end of the log may not be on disk: {}", result.error().message);
    if (stopped_) stopped_();
  });
}

}  // namespace cloakroom
