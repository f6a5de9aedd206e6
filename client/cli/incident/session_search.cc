#include "client/cli/incident/session_search.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "client/cli/format/text_layout.h"
#include "client/cli/format/time_text.h"
#include "client/cli/shell/reply_text.h"
#include "client/cli/shell/session_tables.h"
#include "client/cli/shell/user_labels.h"
#include "store/base/format.h"
#include "store/uv/uv_clock.h"

namespace cloakroom::incident {
namespace {

constexpr int kRevocationPassesMax = 5;
constexpr size_t kRowsAlignedMin = 1000;

TextRow MatchCells(const ReplyTree& session, TimeMs now) {
  const std::string& user = session["user"].text;
  const ReplyTree& meta = session["meta"];
  return {user.empty() ? "-" : WithLabel(user, LabelOf(session)),
          CellOf(session["handle"].text),
          CellOf(NameOfDevice(session)),
          CellOf(meta["ip"].text),
          DescribeDate(session[user.empty() ? "created" : "auth_at"].Number()),
          DescribeDistance(session["seen"].Number(), now)};
}

}  // namespace

SessionSearch::SessionSearch(Retrier& server, Meter& meter, std::string ns,
                             std::optional<std::string> user, const SessionFilter& filter)
    : server_(server), meter_(meter), ns_(std::move(ns)), user_(std::move(user)) {
  const TimeMs now = ServerTime(server_).value_or(UvClock().WallMs());
  conditions_ = filter.ServerArgs(now);
  conditions_text_ = filter.Describe(now);
}

std::string SessionSearch::Describe(uint64_t count) const {
  return PrintableText(fmt::format("{}{} in {}{}", Counted(count, "session"),
                                   user_ ? " of " + *user_ : "", ns_, conditions_text_));
}

Result<void> SessionSearch::List(bool json, FunctionRef<Result<void>(const std::string&)> print) {
  if (json) {
    char separator = '[';
    const auto print_objects = [&](std::vector<ReplyTree>& sessions) -> Result<void> {
      std::string text;
      for (ReplyTree& session : sessions) {
        text += std::exchange(separator, ',');
        text += ReplyText(SessionAsMap(std::move(session)), ReplyForm::kJson);
        text.pop_back();
      }
      return text.empty() ? Result<void>() : print(text);
    };
    TRY(const uint64_t count, Scan("searching", print_objects));
    return print(count == 0 ? "[]\n" : "]\n");
  }
  std::vector<TextRow> rows = {{"user", "handle", "device", "address", "login", "last use"}};
  std::vector<size_t> widths;
  const auto print_rows = [&](std::vector<ReplyTree>& sessions) -> Result<void> {
    const TimeMs now = UvClock().WallMs();
    for (const ReplyTree& session : sessions) {
      rows.push_back(MatchCells(session, now));
      AppendUseRows(session, 2, rows);
    }
    if (rows.size() < kRowsAlignedMin) return {};
    return print(TableText(std::exchange(rows, {}), widths));
  };
  TRY(const uint64_t count, Scan("searching", print_rows));
  return print(
      fmt::format("{}Found {}.\n", count == 0 ? "" : TableText(rows, widths), Describe(count)));
}

Result<uint64_t> SessionSearch::Count() {
  return Scan("counting", [](std::vector<ReplyTree>& /*sessions*/) { return Result<void>(); });
}

Result<SessionSearch::Revocation> SessionSearch::Revoke(const std::string& reason) {
  Revocation revocation;
  if (const Result<void> done = EndAndVerify(reason, revocation); !done)
    return Fail(done.error().code, "matches may be left after ending {}: {}",
                Counted(revocation.ended, "session"), done.error().message);
  return revocation;
}

Result<void> SessionSearch::EndAndVerify(const std::string& reason, Revocation& revocation) {
  // If the account may not read the server's clock, assume that all matching sessions predate the
  // revocation.
  const TimeMs start = ServerTime(server_).value_or(kDeadlineMax);
  uint64_t left = 0;
  const auto count_left = [&](const std::vector<ReplyTree>& sessions) {
    for (const ReplyTree& session : sessions) left += session["created"].Number() <= start ? 1 : 0;
    return Result<void>();
  };
  // Repeat until no match is left: a pass can miss a session that moves behind its cursor, and a
  // failover can undo a page of revocations.
  for (int pass = 0; pass < kRevocationPassesMax; ++pass) {
    TRY_VOID(EndMatches(reason, revocation.ended));
    left = 0;
    TRY(revocation.newer, Scan("verifying", count_left));
    if (left == 0) return {};
  }
  return Fail(Code::kUnavailable, "{} still matched after {} passes", left, kRevocationPassesMax);
}

Result<void> SessionSearch::EndMatches(const std::string& reason, uint64_t& ended) {
  if (user_) {
    const auto end_by_handle = [&](const std::vector<ReplyTree>& sessions) -> Result<void> {
      if (sessions.empty()) return {};
      Conversation::ArgList args = {"SESSION.REVOKE", ns_, *user_, "HANDLE",
                                    std::to_string(sessions.size())};
      for (const ReplyTree& session : sessions) args.push_back(session["handle"].text);
      TRY(const ReplyTree count, server_.Ask(WithReason(args, reason)));
      ended += count.Number();
      return {};
    };
    TRY_VOID(Scan("ending", end_by_handle));
    return {};
  }
  meter_.Begin("ending");
  const auto add = [&](const ReplyTree& count, double done) {
    ended += count.Number();
    meter_.Reach(done, ended);
    return Result<void>();
  };
  // Revoke many sessions per call, because each call waits for an fsync.
  return server_.ForEachPage(WithReason(Command("SESSION.REVOKEMATCH", "5000"), reason), add);
}

Result<uint64_t> SessionSearch::Scan(const char* stage,
                                     FunctionRef<Result<void>(std::vector<ReplyTree>&)> take) {
  meter_.Begin(stage);
  Conversation::ArgList args = Command("SESSION.SCAN", "1000");
  args.emplace_back("ALL");
  uint64_t count = 0;
  const auto take_page = [&](ReplyTree& page, double done) -> Result<void> {
    // SESSION.LIST would be faster for one user, but misses a session that is used meanwhile.
    if (user_)
      std::erase_if(page.elements,
                    [&](const ReplyTree& each) { return each["user"].text != *user_; });
    count += page.elements.size();
    TRY_VOID(take(page.elements));
    meter_.Reach(done, count);
    return {};
  };
  TRY_VOID(server_.ForEachPage(std::move(args), take_page));
  return count;
}

Conversation::ArgList SessionSearch::Command(const char* name, const char* count) const {
  Conversation::ArgList args = {name, ns_, "COUNT", count};
  args.insert(args.end(), conditions_.begin(), conditions_.end());
  return args;
}

std::optional<TimeMs> ServerTime(Retrier& server) {
  const Result<ReplyTree> time = server.Ask({"TIME"});
  if (!time || time->elements.size() != 2) return std::nullopt;
  return time->elements[0].Number() * 1000 + time->elements[1].Number() / 1000;
}

}  // namespace cloakroom::incident
