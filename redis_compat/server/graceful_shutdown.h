#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "redis_compat/connections/clients.h"
#include "store/env/clock.h"
#include "store/persistence/persistence.h"

namespace cloakroom {

/// Shuts a server down gracefully. First it sends the last replies to the clients. Then it closes
/// the connections to other servers, and at last it writes the log to its end.
class GracefulShutdown {
 public:
  enum class Stage : uint8_t {
    kServing,         // nobody has asked the server to stop
    kSendingReplies,  // clients take their last replies; the server executes no more requests
    kEndingLog,       // the log is being written to its end, or has been: nothing may be added
  };

  /// `persistence` is nullptr if the server has none. `end_links` closes the connections to other
  /// servers.
  GracefulShutdown(Clock& clock, const Clients& clients, Persistence* persistence,
                   std::function<void()> end_links);

  /// `stopped` is called when all is done.
  void OnStopped(std::function<void()> stopped) { stopped_ = std::move(stopped); }

  /// Begins to stop. Clients get at most `timeout_us` to take their replies.
  void Begin(int64_t timeout_us);
  /// Enters the next stage if the current one is done. Called each turn, and by a timer.
  void Advance();

  [[nodiscard]] Stage stage() const { return stage_; }
  [[nodiscard]] bool began() const { return stage_ != Stage::kServing; }

 private:
  /// If no client takes any reply for this long, the remaining replies are dropped.
  static constexpr int64_t kSilenceUs = 500'000;

  [[nodiscard]] bool AwaitsClients();
  void EndLog();

  Clock& clock_;
  const Clients& clients_;
  Persistence* const persistence_;
  const std::function<void()> end_links_;
  std::function<void()> stopped_;
  Stage stage_ = Stage::kServing;
  int64_t until_us_ = 0;     // the end of the timeout
  size_t unsent_bytes_ = 0;  // of replies, when they were last counted
  int64_t progress_us_ = 0;  // when clients have last taken some
};

}  // namespace cloakroom
