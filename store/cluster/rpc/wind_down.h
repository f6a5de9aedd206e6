#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <utility>

namespace cloakroom {

/// The phase before a planned failover, in which a primary finishes the commands that no successor
/// could finish. New commands of that kind, and scripts, wait for the successor.
class WindDown {
 public:
  /// Begins or continues the phase. It counts as cancelled once these calls stop.
  ///   is_busy          a script is running, so nothing else advances and the time limit restarts
  ///   others_are_done  whether no command but a login waits for another shard
  ///   returns          whether all clients have their outcomes, or the time limit has passed
  [[nodiscard]] bool Poll(int64_t now_us, bool is_busy, bool others_are_done) {
    if (!phase_) phase_ = {.since_us = now_us};
    if (is_busy) phase_->since_us = now_us;
    phase_->polled_us = now_us;
    phase_->unpolled_steps = 0;
    return (phase_->logins_are_done && others_are_done) || now_us - phase_->since_us > kLimitUs;
  }

  /// Runs after an iteration's commands, so the client of a finished login has its outcome. Returns
  /// whether Poll() should be called now. A cancellation adds the waiting clients to `woken`.
  [[nodiscard]] bool Step(int64_t now_us, bool logins_are_done, std::set<uint64_t>& woken) {
    if (++phase_->unpolled_steps > kCancelledSteps && now_us - phase_->polled_us > kCancelledUs) {
      woken.merge(phase_->waiters);
      End();
      return false;
    }
    return logins_are_done && !std::exchange(phase_->logins_are_done, true);
  }

  void OnLoginBegan() {
    if (phase_) phase_->logins_are_done = false;
  }
  void End() { phase_.reset(); }

  [[nodiscard]] bool is_on() const { return phase_.has_value(); }
  /// Returns is_on(). If true, the client must wait with await::RemoteCall.
  [[nodiscard]] bool Holds(uint64_t client) {
    if (phase_) phase_->waiters.insert(client);
    return is_on();
  }

 private:
  static constexpr int64_t kLimitUs = 1'000'000;
  // A cancellation needs both, because one slow command can use up the time.
  static constexpr int64_t kCancelledUs = 300'000;
  static constexpr int kCancelledSteps = 2;

  struct Phase {
    int64_t since_us = 0;
    int64_t polled_us = 0;
    int unpolled_steps = 0;
    bool logins_are_done = false;
    std::set<uint64_t> waiters{};  // client ids
  };
  std::optional<Phase> phase_;
};

}  // namespace cloakroom
