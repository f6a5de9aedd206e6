#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "redis_compat/connections/clients.h"
#include "store/env/clock.h"
#include "store/persistence/persistence.h"

namespace cloakroom {

/// Shuts a server down in stages: flushes pending replies to clients, closes the connections to
/// other servers, and finally flushes the write-ahead log.
class GracefulShutdown {
 public:
  enum class Stage : uint8_t {
    kServing,         // shutdown has not been requested
    kSendingReplies,  // flushing replies; no more requests are executed
    kEndingLog,       // the log is being flushed or already closed, so nothing may be appended
  };

  /// `persistence` may be nullptr. `end_links` closes the connections to other servers.
  GracefulShutdown(Clock& clock, const Clients& clients, Persistence* persistence,
                   std::function<void()> end_links);

  /// `stopped` is called when the shutdown is complete.
  void OnStopped(std::function<void()> stopped) { stopped_ = std::move(stopped); }

  /// Starts the shutdown. Clients get at most `timeout_us` to read their replies. The links
  /// to other nodes stay open for at least `linger_us` of that time.
  void Begin(int64_t timeout_us, int64_t linger_us);
  /// Enters the next stage if the current one is done. Called each iteration and by a timer.
  void Advance();

  [[nodiscard]] Stage stage() const { return stage_; }
  [[nodiscard]] bool began() const { return stage_ != Stage::kServing; }

 private:
  /// If no client reads anything for this long, the remaining replies are dropped.
  static constexpr int64_t kQuietUs = 500'000;

  [[nodiscard]] bool AwaitsClients();
  void EndLog();

  Clock& clock_;
  const Clients& clients_;
  Persistence* const persistence_;
  const std::function<void()> end_links_;
  std::function<void()> stopped_;
  Stage stage_ = Stage::kServing;
  int64_t until_us_ = 0;       // the deadline for flushing replies
  int64_t not_before_us_ = 0;  // the earliest time for closing the links
  size_t unsent_bytes_ = 0;    // pending reply bytes at the last check
  int64_t progress_us_ = 0;    // when a client last read reply data
};

}  // namespace cloakroom
