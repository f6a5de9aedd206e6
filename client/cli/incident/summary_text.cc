#include "client/cli/incident/summary_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "client/cli/format/text_layout.h"
#include "client/cli/format/time_text.h"
#include "client/cli/incident/login_summary.h"
#include "client/cli/incident/session_search.h"
#include "client/cli/shell/reply_text.h"
#include "store/base/format.h"
#include "store/uv/uv_clock.h"

namespace cloakroom::incident {
namespace {

/// Draws a chart with one bar for every `steps_per_bar` of its steps.
std::string ChartText(std::string_view period, const ReplyTree& chart, size_t steps_per_bar) {
  constexpr int64_t kBarColumns = 40;
  const std::vector<ReplyTree>& steps = chart["logins"].elements;
  std::vector<int64_t> bars(steps.size() / steps_per_bar);
  for (size_t i = 0; i < steps.size(); ++i) bars[i / steps_per_bar] += steps[i].Number();
  const int64_t peak = std::ranges::max(bars);
  std::string text = fmt::format("Logged in during the last {}: {}\n", period,
                                 Counted(chart["total"].Number(), "live session"));
  for (size_t i = 0; i < bars.size() && peak > 0; ++i) {
    const TimeMs start =
        chart["start"].Number() + chart["step"].Number() * static_cast<TimeMs>(i * steps_per_bar);
    const std::string bar((bars[i] * kBarColumns + peak - 1) / peak, '#');
    AppendFormat(text, "  {}  {:>7}{}{}\n", DescribeDate(start), bars[i], bar.empty() ? "" : "  ",
                 bar);
  }
  return text + '\n';
}

/// `key` names the first column, and `meta` is where it comes from.
std::string RankingText(const ReplyTree& rows, const char* key, const char* meta) {
  constexpr size_t kKeyColumnsMax = 160;
  if (rows.elements.empty()) return fmt::format("None of them has the meta {}.\n", meta);
  std::vector<TextRow> table = {{"users", "sessions", key}};
  for (const ReplyTree& row : rows.elements)
    table.push_back(
        {row["users"].text, row["sessions"].text, ShortenedText(row[key].text, kKeyColumnsMax)});
  return TableText(table);
}

std::string ReportText(const ReplyTree& report) {
  std::string text =
      ChartText("day", report["last_day"], 1) + ChartText("hour", report["last_hour"], 5);
  AppendFormat(text, "Logged in since {}: {}\n", DescribeDate(report["since"].Number()),
               Counted(report["sessions"].Number(), "live session"));
  if (report["sessions"].Number() == 0) return text;
  AppendFormat(text, "{}\n{}\n", RankingText(report["addresses"], "address", "ip"),
               RankingText(report["agents"], "agent", "agent"));
  for (const ReplyTree& caveat : report["caveats"].elements) text += caveat.text + '\n';
  return text +
         "`sessions list` and `sessions revoke` select them with --since, --ip and --agent.\n";
}

}  // namespace

Result<std::string> SummarizeLogins(Retrier& server, Meter& meter, const std::string& ns,
                                    TypedTime since, bool json) {
  UvClock clock;
  const TimeMs now = ServerTime(server).value_or(clock.WallMs());
  LoginSummary summary(ns, now, since.At(now));
  meter.Begin("counting");
  while (summary.share() < 1) {
    const int64_t asked_us = clock.MonotonicUs();
    TRY(const ReplyTree page, server.Ask(summary.NextCommand()));
    TRY_VOID(summary.Take(page, clock.MonotonicUs() - asked_us));
    meter.Reach(summary.share(), summary.scanned());
  }
  return json ? ReplyText(summary.Report(), ReplyForm::kJson) : ReportText(summary.Report());
}

}  // namespace cloakroom::incident
