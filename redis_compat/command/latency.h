#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "redis_compat/command/registry.h"

namespace cloakroom {

/// What took at least latency-monitor-threshold, by the name of the event.
class LatencyEvents {
 public:
  struct Sample {
    int64_t unix_seconds = 0;
    int64_t duration_ms = 0;  // the longest of that second
  };
  struct Series {
    std::deque<Sample> samples;  // oldest first; never empty
    int64_t longest_ms = 0;      // also of samples that are gone
  };
  static constexpr size_t kSamplesMax = 160;

  /// 0: nothing is noted.
  void set_threshold_ms(int64_t threshold_ms);
  [[nodiscard]] bool enabled() const { return threshold_us_ != INT64_MAX; }
  [[nodiscard]] bool IsLong(int64_t duration_us) const { return duration_us >= threshold_us_; }
  /// Notes a duration for which IsLong holds.
  void Add(std::string_view event, int64_t duration_us, int64_t unix_seconds);

  [[nodiscard]] const std::map<std::string, Series, std::less<>>& all() const { return all_; }
  /// Both return how many events they have forgotten.
  size_t Reset() { return std::exchange(all_, {}).size(); }
  size_t Reset(std::string_view event);

 private:
  int64_t threshold_us_ = INT64_MAX;
  std::map<std::string, Series, std::less<>> all_;
};

/// How long the calls of each command took. Most take at most kShortUs, and cost nothing here: they
/// are the calls in CommandStats that were not added.
class LatencyHistograms {
 public:
  static constexpr int64_t kShortUs = 1;

  /// Counts a call that took more than kShortUs.
  void Add(const Command& command, int64_t duration_us);
  void Reset() { counts_.clear(); }

  struct Step {
    int64_t within_us = 0;
    uint64_t calls = 0;  // all that took at most so long
  };
  /// The distribution of the command's calls, with a step for each class of durations that has any.
  /// Each power of two ends a class, and no class is wider than an eighth of its bound.
  [[nodiscard]] std::vector<Step> StepsOf(const Command& command) const;

 private:
  static constexpr size_t kClasses = 256;  // the last one has all from 4.5 hours on

  std::unordered_map<const Command*, std::array<uint64_t, kClasses>> counts_;
};

}  // namespace cloakroom
