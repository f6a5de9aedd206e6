#pragma once

#include <cstdint>
#include <utility>

namespace cloakroom {

/// Decides when the loop should pause to batch requests, like interrupt coalescing in a NIC.
///
/// If many peers each send one small request at a time, a fast server polls after every one or two
/// requests, and polls and wake-ups cost more than the commands. After a pause of a few
/// microseconds, one poll serves many peers. There is no pause where it would only add latency:
/// with few peers, little traffic, or already large batches. The caller reads the clock and sleeps.
class PollCoalescer {
 public:
  /// The number of peers is measured over windows of at least this length.
  static constexpr int64_t kWindowUs = 256;
  /// With fewer peers in a window than this, there is no pause.
  static constexpr uint64_t kPeersMin = 8;

  /// The longest pause in microseconds. 0: no pauses.
  void set_pause_us(uint32_t pause_us) { pause_us_ = pause_us; }
  [[nodiscard]] bool enabled() const { return pause_us_ != 0; }

  /// Records input from a peer. `window` is per-peer state, initially 0.
  void Received(uint32_t& window) {
    ++received_;
    if (window == window_) return;
    window = window_;
    ++peers_;
  }

  /// Whether AfterIteration must be called. Lets an idle iteration skip reading the clock.
  [[nodiscard]] bool NeedsAfterIteration() const { return enabled() && received_ != 0; }

  /// Returns how many microseconds to pause before the next poll, usually 0. Call it when the
  /// requests of a poll have been answered and no immediate work remains. O(1).
  [[nodiscard]] uint32_t AfterIteration(int64_t now_us) {
    const uint64_t received = std::exchange(received_, 0);
    if (const int64_t elapsed_us = now_us - began_us_; elapsed_us >= kWindowUs) {
      peers_a_window_ = peers_ * kWindowUs / static_cast<uint64_t>(elapsed_us);
      began_us_ = now_us;
      peers_ = 0;
      if (++window_ == 0) window_ = 1;
    }
    if (peers_a_window_ < kPeersMin || received * 2 >= peers_a_window_) return 0;
    return pause_us_;
  }

 private:
  uint32_t pause_us_ = 0;
  uint32_t window_ = 1;
  uint64_t received_ = 0;        // reads since the last AfterIteration
  uint64_t peers_ = 0;           // peers that have sent something in this window
  uint64_t peers_a_window_ = 0;  // as measured in the last window
  int64_t began_us_ = 0;
};

}  // namespace cloakroom
