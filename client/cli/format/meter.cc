#include "client/cli/format/meter.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "store/base/format.h"

namespace cloakroom {

void Meter::Begin(std::string stage, uint64_t total) {
  stage_ = std::move(stage);
  total_ = total;
  rows_ = 0;
  share_.reset();
  began_ms_ = clock_.MonotonicUs() / 1000;
  if (shown_ms_ == 0) shown_ms_ = began_ms_;
}

void Meter::Count() {
  constexpr uint64_t kRowsPerLook = 64;
  if (++rows_ % kRowsPerLook == 0) ShowIfDue();
}

void Meter::Reach(double share) {
  share_ = share;
  ShowIfDue();
}

void Meter::Reach(double share, uint64_t rows) {
  rows_ = rows;
  Reach(share);
}

void Meter::ShowIfDue() {
  const TimeMs now = clock_.MonotonicUs() / 1000;
  if (now - shown_ms_ < display_.show_each_ms) return;
  shown_ms_ = now;
  const auto rows = static_cast<double>(rows_);
  const double seconds = static_cast<double>(std::max<TimeMs>(now - began_ms_, 1)) / 1000;
  std::optional<double> done = total_ > 0 ? rows / static_cast<double>(total_) : share_;
  if (done) done = std::min(*done, 1.0);
  std::string text = stage_;
  if (rows_ > 0) text += fmt::format(": {}, {:.0f}/s", Counted(rows_, unit_), rows / seconds);
  if (done > 0.0) text += fmt::format(", {:.0f} s left", seconds / *done - seconds);
  display_.show(done, text);
}

}  // namespace cloakroom
