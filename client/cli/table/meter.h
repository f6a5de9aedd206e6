#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/time.h"
#include "store/uv/uv_clock.h"

namespace cloakroom::tables {

/// Where a command tells people how it is going.
struct Display {
  TimeMs show_each_ms = 0;
  /// Shows a bar. Without `done`, the size of the whole is not known.
  std::function<void(std::optional<double> done, const std::string& text)> show;
  /// Prints a line that stays.
  std::function<void(const std::string& line)> say;
  /// Prints a line of the result, on standard output.
  std::function<void(const std::string& line)> print;
};

/// Counts the rows of one stage of a command, and shows their rate and the time that is left.
class Meter {
 public:
  explicit Meter(Display display) : display_(std::move(display)) {}

  /// Begins a stage, such as "writing". `total` is 0 if the number of rows is not known.
  void Begin(std::string stage, uint64_t total = 0);
  void Count();
  /// Says how far a stage without a total is, from 0 to 1.
  void Reach(double share);
  void Say(const std::string& line) const { display_.say(line); }
  void Print(const std::string& line) const { display_.print(line); }

 private:
  void ShowIfDue();

  const Display display_;
  UvClock clock_;
  std::string stage_;
  uint64_t total_ = 0;
  uint64_t rows_ = 0;
  std::optional<double> share_;
  TimeMs began_ms_ = 0;
  TimeMs shown_ms_ = 0;
};

/// "1 user", "2 users"
[[nodiscard]] std::string Counted(uint64_t count, std::string_view noun);

}  // namespace cloakroom::tables
