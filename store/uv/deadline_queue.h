#pragma once

#include <absl/container/btree_map.h>
#include <uv.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>

#include "store/base/time.h"

namespace cloakroom {

/// The delayed timers of a loop. libuv's timers give each poll a timeout, so the kernel starts and
/// cancels a timer for every request, which is expensive in a virtual machine. This queue wakes the
/// loop through one timer descriptor instead, and sets it only when it has rung or would be late.
///
/// Like an active handle, a queue that is not empty keeps the loop alive.
class DeadlineQueue {
 public:
  /// The loop's time at which an entry is due, and the order of addition.
  using Position = std::pair<uint64_t, uint64_t>;

  /// `loop` must not have run yet. Call Close before it is closed.
  void Open(uv_loop_t* loop);
  void Close();

  /// `delay_ms` is positive. `fire` must stay valid until it is called or removed.
  [[nodiscard]] Position Add(TimeMs delay_ms, const std::function<void()>* fire);
  /// Does nothing if the entry has fired or is removed already.
  void Remove(const Position& position);

  /// Calls the entries that are due, in order. Call it before each poll.
  void FireDue() {
    if (armed_ms_ <= NowMs()) [[unlikely]]
      FireAndArm();
  }

 private:
  static constexpr uint64_t kNever = UINT64_MAX;

  /// libuv's clock may be coarse, and then lags behind the descriptor's.
  [[nodiscard]] uint64_t NowMs() const { return std::max(uv_now(poll_.loop), rang_ms_); }
  void FireAndArm();
  void Arm(uint64_t due_ms);
  void KeepLoopAlive();

  int descriptor_ = -1;
  uv_poll_t poll_{};
  absl::btree_map<Position, const std::function<void()>*> entries_;
  uint64_t added_ = 0;
  uint64_t armed_ms_ = kNever;  // not after the first entry
  uint64_t rang_ms_ = 0;
};

}  // namespace cloakroom
