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

/// The Content-Type of MetricsText's output.
inline constexpr std::string_view kMetricsType = "text/plain; version=0.0.4; charset=utf-8";

/// Writes metrics in Prometheus's text format 0.0.4, prefixing all names with "cloakroom_".
/// `help` must not contain a backslash or newline.
class MetricsText {
 public:
  enum class Type : uint8_t { kCounter, kGauge, kHistogram };
  struct Label {
    std::string_view name;
    std::string_view value;  // any bytes
  };

  /// Reuses the buffer of `old`, discarding its contents.
  explicit MetricsText(std::string old = {}) : text_(std::move(old)) { text_.clear(); }

  /// Starts a metric. Call Add once for each set of labels.
  void Begin(Type type, std::string_view name, std::string_view help);
  template <typename Number>
  void Add(Number value, std::initializer_list<Label> labels = {}) {
    BeginSample("", labels);
    EndSample(value);
  }

  /// Writes a metric with a single value. A counter's name must end in _total.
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
  /// Writes a histogram of durations, converted to seconds.
  ///   bounds_us  the upper bound of each bucket except the last, which is unbounded
  ///   counts     the number of durations in each bucket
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

/// Appends a label value, without the enclosing quotes. Labels must be UTF-8 but namespaces
/// need not be, so invalid bytes and "%" are percent-encoded. Distinct values stay distinct.
void AppendLabelValue(std::string& out, std::string_view value);

[[nodiscard]] constexpr double SecondsOfUs(int64_t us) { return static_cast<double>(us) / 1e6; }
[[nodiscard]] constexpr double SecondsOfMs(TimeMs ms) { return static_cast<double>(ms) / 1e3; }

}  // namespace cloakroom
