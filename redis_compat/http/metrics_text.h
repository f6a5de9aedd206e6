#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "store/base/time.h"

namespace cloakroom {

/// The Content-Type of what MetricsText writes.
inline constexpr std::string_view kMetricsType = "text/plain; version=0.0.4; charset=utf-8";

/// Writes metrics in Prometheus's text format 0.0.4. All names get the prefix "cloakroom_". `help`
/// has no backslash and no line feed.
class MetricsText {
 public:
  enum class Type : uint8_t { kCounter, kGauge, kHistogram };
  struct Label {
    std::string_view name;
    std::string_view value;  // any bytes
  };

  /// `old`: a text that is not needed any more, whose memory is used again.
  explicit MetricsText(std::string old = {}) : text_(std::move(old)) { text_.clear(); }

  /// Begins a metric. Add follows for each of its values, each with other labels.
  void Begin(Type type, std::string_view name, std::string_view help);
  template <typename Number>
  void Add(Number value, std::initializer_list<Label> labels = {}) {
    BeginSample("", labels);
    EndSample(value);
  }

  /// A metric that has one value. The name of a counter ends in _total.
  template <typename Number>
  void Counter(std::string_view name, std::string_view help, Number value) {
    Begin(Type::kCounter, name, help);
    Add(value);
  }
  template <typename Number>
  void Gauge(std::string_view name, std::string_view help, Number value) {
    Begin(Type::kGauge, name, help);
    Add(value);
  }
  /// A histogram of durations, in seconds.
  ///   bounds_us  the upper bounds of all buckets but the last, which has none
  ///   counts     how many durations are in each bucket
  void Histogram(std::string_view name, std::string_view help, std::span<const int64_t> bounds_us,
                 std::span<const uint64_t> counts, int64_t sum_us);

  [[nodiscard]] std::string Take() { return std::move(text_); }

 private:
  void BeginSample(std::string_view suffix, std::initializer_list<Label> labels);
  void EndSample(double value);
  template <std::integral Number>
  void EndSample(Number value) {
    EndSample(static_cast<uint64_t>(value));
  }
  void EndSample(uint64_t value);

  std::string text_;
  std::string_view name_;
};

/// Appends the value of a label between its quotes. It has to be UTF-8, but a namespace can have
/// any name: bytes that are no UTF-8 are escaped as in a URL, and so is "%". Different values stay
/// different.
void AppendLabelValue(std::string& out, std::string_view value);

[[nodiscard]] constexpr double SecondsOfUs(int64_t us) { return static_cast<double>(us) / 1e6; }
[[nodiscard]] constexpr double SecondsOfMs(TimeMs ms) { return static_cast<double>(ms) / 1e3; }

}  // namespace cloakroom
