#include "client/cli/copy_in/limit_check.h"

#include <fmt/format.h>

#include <utility>

namespace cloakroom::copy_in {

Result<Fit> LimitCheck::Compare(const Growth& growth, bool while_copying) {
  const Result<std::vector<Target::DataNode>> nodes = target_.ReadDataNodes();
  if (nodes) return FitOf(*nodes, growth, while_copying);
  if (nodes.error().code != Code::kNoAuth) return tl::unexpected(nodes.error());
  Fit unknown;
  unknown.obstacle = nodes.error().message;
  return unknown;
}

// Even a list of small numbers takes less than twenty times Redis's memory while it is restored.
// All keys may share one hash tag, so each node must have room for everything.
Result<bool> LimitCheck::IsSurelyAmple() {
  constexpr int64_t kGrowthMax = 20;
  TRY(const Fit present, Compare(Growth(), false));
  if (!present.has_limit) return true;
  Source& source = reader_.source();
  int64_t bytes = 0;
  for (const PeerAddress& primary : source.primaries()) {
    TRY(const std::string info, source.PeerAt(primary).Info("memory"));
    const auto used = static_cast<int64_t>(InfoNumber(info, "used_memory"));
    if (used == 0) return false;
    bytes += kGrowthMax * used;
  }
  TRY(std::vector<Target::DataNode> nodes, target_.ReadDataNodes());
  for (Target::DataNode& node : nodes) node.slots = {{0, 0}};
  Growth worst;
  worst.slots[0].lasting_bytes = bytes;
  return FitOf(nodes, worst, false).level == Fit::Level::kAmple;
}

Result<Fit> LimitCheck::Predict(bool while_copying) {
  UvClock clock;
  TimeMs shown_ms = clock.MonotonicUs() / 1000;
  const auto progress = [&](uint64_t keys) {
    const TimeMs now_ms = clock.MonotonicUs() / 1000;
    if (now_ms - shown_ms < options_.display.show_each_ms) return;
    shown_ms = now_ms;
    options_.display.show(std::nullopt, fmt::format("measuring: {} keys", keys));
  };
  TRY(const Growth growth, EstimateGrowth(reader_, target_.peer(), progress));
  return Compare(growth, while_copying);
}

Result<void> LimitCheck::Judge(const Fit& fit) const {
  if (fit.level == Fit::Level::kTooLarge)
    return Fail(Code::kInvalid, "the data does not fit the target: {}", fit.problem);
  if (fit.level == Fit::Level::kTight)
    options_.display.say(fmt::format("Warning: the data barely fits the target: {}.", fit.problem));
  return {};
}

Result<void> LimitCheck::BeforeCopy() {
  if (options_.ignores_limits) return {};
  TRY(const bool is_ample, IsSurelyAmple());
  if (is_ample) return {};
  TRY(const Fit fit, Predict(/*while_copying=*/true));
  if (const Result<void> fits = Judge(fit); !fits)
    return Fail(Code::kInvalid, "{}.\nThe copy has not begun. --ignore-limits starts it anyway.",
                fits.error().message);
  return {};
}

Result<std::string> LimitCheck::Alone() {
  TRY(const Fit fit, Predict(/*while_copying=*/true));
  TRY_VOID(Judge(fit));
  if (!fit.obstacle.empty()) return Fail(Code::kNoAuth, "{}", fit.obstacle);
  return fmt::format("The data fits: the target's keys will take about {}{}.",
                     MegabytesText(fit.key_bytes), fit.has_limit ? "" : ", and it has no limit");
}

Result<std::string> LimitCheck::AfterCopy(Ledger* ledger) {
  if (options_.ignores_limits) return std::string();
  Growth growth;
  TRY(Fit fit, Compare(growth, false));
  if (fit.level != Fit::Level::kAmple && ledger != nullptr) {
    TRY(const std::vector<int64_t> sizes, ledger->Measure());
    for (size_t slot = 0; slot < sizes.size(); ++slot)
      growth.slots[slot].lasting_bytes = -sizes[slot];
    TRY(fit, Compare(growth, false));
  }
  TRY_VOID(Judge(fit));
  return fit.obstacle;
}

std::string LimitCheck::ExplainFailure(bool while_copying) {
  reader_.source().Close();
  target_.Close();
  if (IsSurelyAmple().value_or(true)) return {};
  const Result<Fit> fit = Predict(while_copying);
  if (!fit || fit->level == Fit::Level::kAmple) return {};
  return fmt::format("\nThe target may be too small: {}.", fit->problem);
}

}  // namespace cloakroom::copy_in
