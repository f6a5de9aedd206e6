#pragma once

#include <algorithm>
#include <cstdint>

#include "store/base/random_bits.h"
#include "store/base/time.h"
#include "store/table/entry.h"

namespace cloakroom {

/// Interprets an entry's 24-bit access clock. The eviction policy selects one of two layouts:
///
///   LRU   time of the last use in seconds, modulo 2^24 (194 days)
///   LFU   time of the last use in minutes, modulo 2^16 (45 days) | logarithmic counter (8 bits)
///
/// The counter is a Morris counter: a use increments it with a probability that falls as it grows.
/// It drops by one per idle decay period. Clocks are not replicated state. After a policy change,
/// existing clocks are simply reinterpreted.
class AccessClock {
 public:
  struct Options {
    bool counts_uses = false;
    uint32_t log_factor = 10;    // higher values need more uses per increment
    uint32_t decay_minutes = 1;  // 0: it never decays
  };
  static constexpr uint32_t kMask = 0xFFFFFF;
  /// The initial counter. It is above zero, so that a new entry is not evicted before it is used.
  static constexpr uint32_t kNewCounter = 5;
  static constexpr uint32_t kCounterMax = 255;

  void set_options(const Options& options) { options_ = options; }
  [[nodiscard]] bool counts_uses() const { return options_.counts_uses; }

  /// The clock of an entry created at `now`.
  [[nodiscard]] uint32_t Fresh(TimeMs now) const {
    return options_.counts_uses ? Minutes(now) << 8 | kNewCounter : Seconds(now);
  }
  /// The clock of an overwritten entry. An LFU counter is kept, since the handler counted the use.
  [[nodiscard]] uint32_t Overwritten(const Entry& entry, TimeMs now) const {
    return options_.counts_uses ? entry.clock() : Seconds(now);
  }
  /// The clock of an entry that was last used `seconds` ago, at least 0. Wraps after 194 days.
  [[nodiscard]] static uint32_t Idle(int64_t seconds, TimeMs now) {
    return (Seconds(now) - static_cast<uint32_t>(seconds)) & kMask;
  }
  /// The clock of an entry whose use counter is `counter`.
  [[nodiscard]] static uint32_t Counted(uint32_t counter, TimeMs now) {
    return Minutes(now) << 8 | counter;
  }
  /// Records that a command uses `entry`.
  void Touch(const Entry& entry, TimeMs now, RandomBits random) const {
    if (!options_.counts_uses) [[likely]]
      return entry.set_clock(Seconds(now));
    Count(entry, now, random);
  }

  /// Seconds since the last use.
  [[nodiscard]] static uint32_t IdleSeconds(const Entry& entry, TimeMs now) {
    return (Seconds(now) - entry.clock()) & kMask;
  }
  /// A lower bound on the entry's idle time, given the clock's resolution of a second or a minute.
  [[nodiscard]] TimeMs UnusedFor(const Entry& entry, TimeMs now) const {
    const TimeMs tick_ms = options_.counts_uses ? 60'000 : 1000;
    const TimeMs ticks = options_.counts_uses ? (Minutes(now) - (entry.clock() >> 8)) & 0xFFFF
                                              : IdleSeconds(entry, now);
    return ticks == 0 ? 0 : (ticks - 1) * tick_ms + now % tick_ms;
  }
  /// The use counter after decay.
  [[nodiscard]] uint32_t Frequency(const Entry& entry, TimeMs now) const {
    const uint32_t counter = entry.clock() & 0xFF;
    if (options_.decay_minutes == 0) return counter;
    const uint32_t idle_minutes = (Minutes(now) - (entry.clock() >> 8)) & 0xFFFF;
    return counter - std::min(counter, idle_minutes / options_.decay_minutes);
  }

 private:
  [[nodiscard]] static uint32_t Seconds(TimeMs now) { return static_cast<uint32_t>(now / 1000); }
  [[nodiscard]] static uint32_t Minutes(TimeMs now) {
    return static_cast<uint32_t>(now / 60'000) & 0xFFFF;
  }

  void Count(const Entry& entry, TimeMs now, RandomBits random) const {
    uint32_t counter = Frequency(entry, now);
    const uint64_t steps = counter <= kNewCounter ? 0 : counter - kNewCounter;
    if (counter < kCounterMax && ScaleBits(random(), steps * options_.log_factor + 1) == 0)
      ++counter;
    entry.set_clock(Minutes(now) << 8 | counter);
  }

  Options options_;
};

}  // namespace cloakroom
