#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "store/base/function_ref.h"
#include "store/cluster/rpc/remote_calls.h"

namespace cloakroom {

/// Pauses commands briefly after a slow script, while requests between shards are under way. These
/// take several round trips, and would time out if each had to wait for another script. Likewise, a
/// replica could never get back in sync between scripts.
class ScriptCatchUp {
 public:
  explicit ScriptCatchUp(const ShardRpc& rpc) : rpc_(rpc) {}

  void OnBusyIteration() {
    ended_us_ = rpc_.NowUs();
    if (!began_us_) began_us_ = ended_us_;
    quiet_from_us_.reset();
  }

  /// Called before each other iteration. The first one after a script is always paused, so that the
  /// background work runs.
  [[nodiscard]] bool PausesCommands(FunctionRef<bool()> has_lagging_replica) {
    if (!began_us_) [[likely]]
      return false;
    const int64_t now_us = rpc_.NowUs();
    const bool is_first = !quiet_from_us_;
    if (is_first) quiet_from_us_ = now_us;
    if (!rpc_.transport.idle() || !rpc_.calls.idle() || has_lagging_replica())
      quiet_from_us_ = now_us + kRoundTripUs;
    const int64_t limit_us = std::min((ended_us_ - *began_us_) / kScriptTimePerPause, kPauseMaxUs);
    if (is_first || now_us < std::min(*quiet_from_us_, ended_us_ + limit_us)) return true;
    began_us_.reset();
    return false;
  }

 private:
  static constexpr int64_t kScriptTimePerPause = 10;
  static constexpr int64_t kPauseMaxUs = 200'000;
  static constexpr int64_t kRoundTripUs = 10'000;  // the wait for another shard's next request

  const ShardRpc& rpc_;
  std::optional<int64_t> began_us_;  // when the last script became slow, until the pause is over
  int64_t ended_us_ = 0;
  std::optional<int64_t> quiet_from_us_;  // no value: no iteration has followed the script yet
};

}  // namespace cloakroom
