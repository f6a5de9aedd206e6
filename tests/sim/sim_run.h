#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "store/base/log.h"
#include "tests/support/seeded_random.h"

namespace cloakroom {

/// One run of a simulated cluster: its chance, its virtual time, its trace and its first problem.
class SimRun {
 public:
  SimRun(uint64_t seed, bool trace) : random_(seed), trace_(trace) {
    if (!trace) return;
    SetLogSink([](LogLevel /*level*/, std::string_view line) {
      fmt::print("{:>6}   [{}] {}\n", traced_ms_, traced_host_, line);
    });
  }

  [[nodiscard]] SeededRandom& random() { return random_; }
  [[nodiscard]] int64_t now_ms() const { return now_ms_; }
  [[nodiscard]] bool traces() const { return trace_; }
  [[nodiscard]] bool good() const { return problem_.empty(); }
  [[nodiscard]] bool Chance(uint64_t percent) { return random_.Below(100) < percent; }
  /// A moment less than `span_ms` from now.
  [[nodiscard]] int64_t Within(uint64_t span_ms) {
    return now_ms_ + static_cast<int64_t>(random_.Below(span_ms));
  }

  template <typename... Args>
  void Trace(fmt::format_string<Args...> format, Args&&... args) {
    if (trace_) fmt::print("{:>6} {}\n", now_ms_, fmt::format(format, std::forward<Args>(args)...));
  }
  /// Notes a broken promise. Only the first one is kept.
  template <typename... Args>
  void Problem(fmt::format_string<Args...> format, Args&&... args) {
    if (!good()) return;
    problem_ = fmt::format(format, std::forward<Args>(args)...);
    Trace("PROBLEM {}", problem_);
  }

 protected:
  void NextMillisecond() { traced_ms_ = ++now_ms_; }
  /// Tells whose log lines follow.
  static void TraceAs(size_t host) { traced_host_ = host; }

  SeededRandom random_;
  const bool trace_;
  std::string problem_;
  int64_t now_ms_ = 0;

 private:
  static inline int64_t traced_ms_ = 0;  // the virtual time, for the lines that the nodes log
  static inline size_t traced_host_ = 0;
};

}  // namespace cloakroom
