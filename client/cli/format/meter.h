#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/time.h"
#include "store/uv/uv_clock.h"

namespace cloakroom {

/// Callbacks for a command's progress and output.
struct Display {
  TimeMs show_each_ms = 0;
  /// Shows a progress bar. `done` is nullopt if the total is unknown.
  std::function<void(std::optional<double> done, const std::string& text)> show;
  /// Prints a permanent status line.
  std::function<void(const std::string& line)> say;
  /// Prints a result line to standard output.
  std::function<void(const std::string& line)> print;
};

/// Counts the rows in each stage of a command, and shows the rate and the remaining time.
class Meter {
 public:
  /// `unit` is what a row is called.
  explicit Meter(Display display, std::string unit = "row")
      : display_(std::move(display)), unit_(std::move(unit)) {}

  /// Starts a stage, such as "writing". `total` is the number of rows, or 0 if unknown.
  void Begin(std::string stage, uint64_t total = 0);
  void Count();
  /// Sets the progress, from 0 to 1, of a stage whose total is unknown.
  void Reach(double share);
  /// As Reach, and sets the number of rows so far.
  void Reach(double share, uint64_t rows);
  void Say(const std::string& line) const { display_.say(line); }
  void Print(const std::string& line) const { display_.print(line); }

 private:
  void ShowIfDue();

  const Display display_;
  const std::string unit_;
  UvClock clock_;
  std::string stage_;
  uint64_t total_ = 0;
  uint64_t rows_ = 0;
  std::optional<double> share_;
  TimeMs began_ms_ = 0;
  TimeMs shown_ms_ = 0;
};

}  // namespace cloakroom
