#pragma once

#include <cstdint>
#include <memory>

#include "redis_compat/dispatch/dispatcher.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// Batches the replication of session extensions (sliding expiry) on a primary whose replicas
/// serve reads. Sending each one separately would cost the primary more than serving the read.
class SlideBatching {
 public:
  static constexpr TimeMs kDelayMaxMs = 10;

  SlideBatching(Scheduler& scheduler, Dispatcher& dispatcher);

  /// Whether the unsent records may be delayed: no reply depends on them, and every command since
  /// the last batch was a SESSION.GET that logged one. A read that a replica forwards because it
  /// lacks the batch therefore ends the delay. On false, the caller must send the records.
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
  Counts sent_;  // the counts when the last batch was sent
};

}  // namespace cloakroom
