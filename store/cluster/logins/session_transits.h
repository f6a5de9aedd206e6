#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

#include "store/base/time.h"
#include "store/env/clock.h"

namespace cloakroom {

/// Remembers when sessions last entered or left this shard. A request to all shards can miss such a
/// session or see it twice, so its sender repeats a round that a transit may have overlapped.
///
/// An empty `user` stands for all sessions of the namespace, and an empty `ns` for all namespaces.
/// Names are hashed into buckets, so a collision can cause a needless repeat or delay.
class SessionTransits {
 public:
  static constexpr TimeMs kDelayMaxMs = 1000;

  explicit SessionTransits(Clock& clock) : clock_(clock) {}

  /// Whether a round that took `round_us` must be repeated, given a shard's QuietUs. The margin
  /// allows for clock drift.
  [[nodiscard]] static bool MayHaveOverlapped(int64_t quiet_us, int64_t round_us) {
    return quiet_us <= round_us + round_us / 4;
  }
  /// For how long the repeat of such a round delays departures, so that a later one succeeds.
  [[nodiscard]] static TimeMs DelayAfter(int64_t round_us) {
    return std::min<TimeMs>(5 + 3 * round_us / 1000, kDelayMaxMs);
  }

  /// Records that a session has arrived, or that its departure was completed or undone.
  void Record(std::string_view ns, std::string_view user);
  /// Assumes a transit of every session, because another node has served some slots until now.
  void RecordAll() { all_us_ = clock_.MonotonicUs(); }
  /// The time since the last matching transit.
  [[nodiscard]] int64_t QuietUs(std::string_view ns, std::string_view user) const;

  /// Keeps matching sessions from starting to leave. Only progress depends on it, never safety.
  void DelayDepartures(std::string_view ns, std::string_view user, TimeMs delay_ms);
  [[nodiscard]] bool IsDelayed(std::string_view ns, std::string_view user) const;

 private:
  static constexpr size_t kNamespaceBuckets = 255;
  static constexpr size_t kUserBuckets = 4096;
  struct Bucket {
    int64_t transit_us = 0;
    int64_t delayed_until_us = 0;
  };
  /// The buckets that cover a name, from the widest to the narrowest.
  [[nodiscard]] static std::array<size_t, 3> BucketsOf(std::string_view ns, std::string_view user);

  Clock& clock_;
  int64_t all_us_ = 0;
  std::vector<Bucket> buckets_ = std::vector<Bucket>(1 + kNamespaceBuckets + kUserBuckets);
};

}  // namespace cloakroom
