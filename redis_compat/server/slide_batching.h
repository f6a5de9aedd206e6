#pragma once

#include <cstdint>
#include <memory>

#include "redis_compat/dispatch/dispatcher.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// Lets a primary with reading replicas replicate session extensions in batches. It gets little
/// else from them, and sending each one alone would cost it more than the read.
class SlideBatching {
 public:
  static constexpr TimeMs kDelayMaxMs = 10;

  SlideBatching(Scheduler& scheduler, Dispatcher& dispatcher);

  /// Whether the unsent records may wait: no reply depends on them, and each command since the last
  /// batch was a SESSION.GET that made one. So a read that is forwarded for lack of the batch ends
  /// it. If this returns false, the caller must send them.
  [[nodiscard]] bool Defers();

 private:
  enum class State : uint8_t { kEmpty, kOpen, kDue };
  struct Counts {
    uint64_t records = 0;
    uint64_t commands = 0;
    uint64_t gets = 0;
  };

  Dispatcher& dispatcher_;
  const Command* const get_;  // nullptr: the server has no SESSION.GET
  std::unique_ptr<Timer> timer_;
  State state_ = State::kEmpty;
  Counts sent_;  // at the end of the last batch
};

}  // namespace cloakroom
