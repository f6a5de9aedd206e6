#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

#include "store/base/position.h"
#include "store/base/random_bits.h"
#include "store/base/time.h"

namespace cloakroom {

/// A timer refers to its entry by a 40-bit position, which identifies the bucket and almost always
/// the entry:
///   prefix bits 63..38 (26) | bucket (6) | tag (8)
/// In a slot with over 2,800,000 entries, a prefix spans several segments, and one bucket of each
/// is searched.
using WheelTimer = uint64_t;

inline constexpr uint32_t kTimerPrefixBits = 26;

[[nodiscard]] inline WheelTimer TimerOf(const Position& position) {
  return (position.Prefix() >> (64 - kTimerPrefixBits)) << 14 | position.Bucket() << 8 |
         position.Tag();
}
[[nodiscard]] inline uint64_t TimerPrefix(WheelTimer timer) {
  return (timer >> 14) << (64 - kTimerPrefixBits);
}
[[nodiscard]] inline uint32_t TimerBucket(WheelTimer timer) { return (timer >> 8) & 63; }
[[nodiscard]] inline uint8_t TimerTag(WheelTimer timer) { return static_cast<uint8_t>(timer); }

/// Timers in time buckets: a hierarchical timing wheel (Varghese and Lauck, 1987).
///
///   level  0: 1 ms   1: 1 s    2: 35 min   3: 50 days   4: 279 years     (powers of two, roughly)
///   wheel  1024      2048      2048        2048         32 buckets
///
/// A bucket is a list of chunks of five-byte timers, without exact deadlines. Take returns a
/// bucket's timers when its interval starts. The caller then either expires each entry or adds its
/// timer again, which moves it to a finer level. The finest level is exact to the millisecond. A
/// distant deadline costs nothing until it approaches.
class ExpiryWheel {
 public:
  ExpiryWheel();
  ~ExpiryWheel();
  ExpiryWheel(const ExpiryWheel&) = delete;
  ExpiryWheel& operator=(const ExpiryWheel&) = delete;

  /// Adds `timer` with the deadline `at`, store time in (0, kDeadlineMax]. O(1).
  void Add(WheelTimer timer, TimeMs at);

  /// Removes up to out.size() timers whose bucket starts at or before `now`, and returns the count.
  /// Once it returns 0, Add picks levels relative to `now`. O(out.size() + empty buckets / 64).
  size_t Take(TimeMs now, std::span<WheelTimer> out);

  /// A lower bound on when Take next returns a timer, or kNoDeadline if there are none. After Take
  /// has returned 0, it is exactly the start of a bucket. O(1).
  [[nodiscard]] TimeMs NextDue() const { return size_ == 0 ? kNoDeadline : next_due_; }

  /// Removes a random timer: picks a bucket uniformly, then one of its most recently added timers.
  /// Precondition: size() > 0. O(1).
  [[nodiscard]] WheelTimer TakeAny(RandomBits random);

  /// Whether Take(now) would return any timer.
  [[nodiscard]] bool HasDue(TimeMs now);

  /// A pass to drop stale timers: call StartPass, then TakeForCheck until it returns 0. The pass
  /// removes every timer present at its start, except those on the finest level, which are due
  /// within a second. The caller adds back the timers that are still needed.
  void StartPass();
  size_t TakeForCheck(std::span<WheelTimer> out);
  [[nodiscard]] bool InPass() const { return pass_level_ < kLevels || checked_ != nullptr; }

  /// Frees up to `budget` chunks. Returns true when no timers remain.
  bool Clear(size_t budget);

  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  static constexpr uint32_t kLevels = 5;
  static constexpr std::array<uint32_t, kLevels> kShift = {0, 10, 21, 32, 43};
  static constexpr std::array<uint32_t, kLevels> kBuckets = {1024, 2048, 2048, 2048, 32};
  static constexpr uint32_t kBitWordsMax = 2048 / 64;

  struct Chunk;
  struct Level {
    std::unique_ptr<Chunk*[]> heads;  // allocated on first use
    std::array<uint64_t, kBitWordsMax> used{};
    TimeMs done = -1;  // all buckets that began at or before this time are empty
  };

  [[nodiscard]] uint64_t Base(uint32_t level) const {
    return static_cast<uint64_t>(levels_[level].done + (TimeMs{1} << kShift[level])) >>
           kShift[level];
  }
  struct Bucket {
    Chunk** head;
    Level* level;  // nullptr for a list outside the levels
    uint32_t number;
  };
  [[nodiscard]] Bucket PickBucket(RandomBits random);
  void Push(Chunk*& head, WheelTimer timer);
  size_t Pop(Chunk*& head, std::span<WheelTimer> out);
  /// The first bucket in use, as an absolute tick, or kNoTick.
  [[nodiscard]] uint64_t FirstUsed(uint32_t level) const;
  size_t TakeLate(TimeMs now, std::span<WheelTimer> out);
  void FindNextDue();

  static constexpr uint64_t kNoTick = ~uint64_t{0};

  std::array<Level, kLevels> levels_;
  Chunk* late_ = nullptr;        // timers that were due when they were added
  TimeMs late_from_ = 0;         // the earliest deadline among them
  Chunk* late_taken_ = nullptr;  // timers of late_ that Take is returning
  Chunk* checked_ = nullptr;     // the timers of a bucket that the pass has emptied
  TimeMs checked_from_ = 0;
  uint32_t pass_level_ = kLevels;
  uint32_t pass_bucket_ = 0;
  TimeMs next_due_ = 0;
  size_t size_ = 0;
  size_t bytes_ = 0;
};

}  // namespace cloakroom
