#include "client/cli/shell/session_tables.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "client/cli/format/time_text.h"
#include "client/cli/shell/reply_text.h"
#include "client/cli/shell/user_labels.h"
#include "store/base/format.h"
#include "store/base/text/device_name.h"
#include "store/uv/uv_clock.h"

namespace cloakroom {
namespace {

/// Fetches all pages of SESSION.LIST as one array, most recently used first.
Result<ReplyTree> AllSessions(Conversation& server, const SessionsRequest& request) {
  ReplyTree all{.kind = ReplyKind::kArray};
  std::set<std::string> handles;
  std::string cursor = "0";
  do {
    TRY(ReplyTree page,
        server.Ask({"SESSION.LIST", request.ns, request.user, "CURSOR", cursor, "COUNT", "1000"}));
    if (page.elements.size() != 2)
      return Fail(Code::kVerbatim, "SESSION.LIST did not return a list");
    cursor = page.elements[0].text;
    for (ReplyTree& session : page.elements[1].elements)
      if (handles.insert(session["handle"].text).second) all.elements.push_back(std::move(session));
  } while (cursor != "0");
  std::ranges::stable_sort(all.elements, std::greater(),
                           [](const ReplyTree& session) { return session["seen"].Number(); });
  return all;
}

/// Formats sessions as one line of JSON. RESP2 sends sessions and their metadata as flat arrays, so
/// they are converted to maps.
std::string SessionsAsJson(ReplyTree sessions) {
  for (ReplyTree& session : sessions.elements) session = SessionAsMap(std::move(session));
  return ReplyText(sessions, ReplyForm::kJson);
}

std::string Distance(const ReplyTree& time) {
  return DescribeDistance(time.Number(), UvClock().WallMs());
}

/// Explains each session whose browser has sent a replaced id, and never the new one afterwards.
std::string LostIdHints(const ReplyTree& sessions) {
  std::string hints;
  for (const ReplyTree& each : sessions.elements)
    if (each["reused"].Number() > each["seen"].Number())
      AppendFormat(hints,
                   "{}: a replaced id was sent after the last use. The browser has probably lost "
                   "the reply with the new id, or somebody has a copy of the old one.\n",
                   CellOf(each["handle"].text));
  return hints;
}

/// Says why a session in the history has ended.
std::string DescribeEnd(const ReplyTree& record) {
  const std::string& reason = record["reason"].text;
  const std::string& detail = record["detail"].text;
  const std::string& by = record["by"].text;
  // A drop-in store renews an id by ending one session and saving another.
  const bool is_renewal = reason == "logout" && detail == "session id replaced";
  const std::string what = is_renewal ? "renewed" : reason + (by.empty() ? "" : " by " + by);
  return CellOf(what) + (detail.empty() ? "" : ": " + PrintableText(detail));
}

/// Formats the sessions of `user` as a table with the common columns, plus the extra columns from
/// `more`. Returns "" if there are no sessions.
std::string DeviceTable(const std::string& user, const ReplyTree& sessions,
                        const TextRow& more_heads, FunctionRef<TextRow(const ReplyTree&)> more) {
  if (sessions.elements.empty()) return "";
  std::vector<TextRow> rows = {{"handle", "device", "address", "began", "last use"}};
  std::ranges::copy(more_heads, std::back_inserter(rows.back()));
  for (const ReplyTree& each : sessions.elements) {
    rows.push_back({CellOf(each["handle"].text), CellOf(NameOfDevice(each)),
                    CellOf(each["meta"]["ip"].text), DescribeDate(each["created"].Number()),
                    Distance(each["seen"])});
    std::ranges::copy(more(each), std::back_inserter(rows.back()));
    AppendUseRows(each, 1, rows);
  }
  const std::string label = FirstLabel(sessions);
  return (label.empty() ? "" : "User " + WithLabel(user, label) + '\n') + TableText(rows) +
         LostIdHints(sessions);
}

std::string Whose(const SessionsRequest& request) {
  return PrintableText(fmt::format("of {} in {}", request.user, request.ns));
}

Result<ReplyTree> HistoryOfUser(Conversation& server, const SessionsRequest& request) {
  return server.Ask({"SESSION.ENDED", request.ns, request.user, "WITHCUT"});
}

struct RevokedSessions {
  int64_t count = 0;
  ReplyTree sessions;  // the sessions as listed just before the revocation
};

Result<RevokedSessions> RevokeOfUser(Conversation& server, const SessionsRequest& request,
                                     const std::string& reason) {
  // Revoke the sessions even if listing them fails for lack of permission or because a shard is
  // unreachable.
  Result<ReplyTree> listed = AllSessions(server, request);
  if (!listed && listed.error().code != Code::kVerbatim) return tl::unexpected(listed.error());
  ReplyTree sessions = std::move(listed).value_or(ReplyTree());
  Conversation::ArgList args = {"SESSION.REVOKE", request.ns, request.user, "ALL"};
  if (!request.handles.empty()) {
    args.back() = "HANDLE";
    args.push_back(std::to_string(request.handles.size()));
    args.insert(args.end(), request.handles.begin(), request.handles.end());
    std::erase_if(sessions.elements, [&](const ReplyTree& each) {
      return std::ranges::count(request.handles, each["handle"].text) == 0;
    });
  }
  TRY(const ReplyTree reply, server.Ask(WithReason(args, reason)));
  return RevokedSessions{reply.Number(), std::move(sessions)};
}

}  // namespace

std::string NameOfDevice(const ReplyTree& session) {
  const std::string& name = session["name"].text;
  return name.empty() ? DeviceName(session["meta"]["agent"].text) : name;
}

ReplyTree SessionAsMap(ReplyTree session) {
  using enum ReplyKind;
  if (session["name"].text.empty())
    session.elements.insert(session.elements.end(),
                            {{kString, "name"}, {kString, NameOfDevice(session)}});
  if (!session["addresses"].is_aggregate())
    session.elements.insert(session.elements.end(),
                            {{kString, "bound"}, {kInteger, "0"}, {kString, "addresses"}, {kMap}});
  return WithMaps(std::move(session));
}

void AppendUseRows(const ReplyTree& session, size_t device_column, std::vector<TextRow>& rows) {
  const auto append = [&](const TextRow& cells) {
    std::ranges::copy(cells, std::back_inserter(rows.emplace_back(device_column)));
  };
  if (const std::string& user = session["meta"]["acting_as"].text; !user.empty())
    append({"  acting as", CellOf(user)});
  if (session["bound"].Number() != 0) append({"  bound"});
  const std::vector<ReplyTree>& uses = session["addresses"].elements;
  for (size_t i = 0; i + 1 < uses.size(); i += 2)
    append({"  used from", CellOf(uses[i].text), "", Distance(uses[i + 1])});
  if (session["reused"].Number() != 0)
    append({"  replaced id sent", "", "", Distance(session["reused"])});
}

Result<std::string> ShowLiveSessions(Conversation& server, UserNames& names,
                                     SessionsRequest request) {
  TRY(ReplyTree sessions, AllSessions(server, request));
  if (sessions.elements.empty()) {
    TRY(const NamedUser user, names.FindAndTell(request.user));
    request.user = user.id;
    TRY(sessions, AllSessions(server, request));
  }
  if (request.json) return SessionsAsJson(sessions);
  if (sessions.elements.empty()) return fmt::format("There are no sessions {}.\n", Whose(request));
  return DeviceTable(request.user, sessions, {"ends"},
                     [](const ReplyTree& each) { return TextRow{Distance(each["deadline"])}; });
}

Result<std::string> ShowEndedSessions(Conversation& server, UserNames& names,
                                      SessionsRequest request,
                                      FunctionRef<void(const std::string&)> warn) {
  TRY(ReplyTree history, HistoryOfUser(server, request));
  if (history["sessions"].elements.empty()) {
    TRY(const NamedUser user, names.FindAndTell(request.user));
    request.user = user.id;
    TRY(history, HistoryOfUser(server, request));
  }
  const ReplyTree& sessions = history["sessions"];
  const bool is_cut = history["cut"].Number() != 0;
  const std::string notice =
      std::ssize(sessions.elements) < history["max"].Number()
          ? "The list may be incomplete: records were dropped for maxmemory or history-max."
          : fmt::format(
                "Older records were dropped: the policy history-max keeps {} for each user.",
                history["max"].Number());
  if (request.json && is_cut) warn(notice);
  if (request.json) return SessionsAsJson(sessions);
  if (sessions.elements.empty()) {
    const auto policy = server.Ask({"SESSION.POLICY", request.ns});
    if (policy && (*policy)["history"].text == "0")
      return fmt::format(
          "{0} remembers no ended sessions. To change that:\n  SESSION.POLICY {0} SET history 7d\n",
          PrintableText(request.ns));
    return fmt::format("There are no ended sessions {}.\n{}", Whose(request),
                       is_cut ? notice + '\n' : "");
  }
  const std::string table =
      DeviceTable(request.user, sessions, {"ended", "why"}, [](const ReplyTree& each) {
        return TextRow{Distance(each["ended"]), DescribeEnd(each)};
      });
  return is_cut ? table + notice + '\n' : table;
}

Result<std::string> RevokeAndShowSessions(Conversation& server, UserNames& names,
                                          SessionsRequest request, const std::string& reason) {
  RevokedSessions revoked;
  // The server remembers the name of a revocation, so a name without sessions is looked up first.
  // If they cannot be listed, only the revocation can tell whether the name is an id.
  const Result<bool> is_id = request.is_id ? Result<bool>(true) : names.HasSessions(request.user);
  const bool tries_as_id = is_id.value_or(true);
  if (tries_as_id) {
    TRY(revoked, RevokeOfUser(server, request, reason));
  }
  if (revoked.count == 0 && !is_id.value_or(false)) {
    TRY(const NamedUser user, names.FindToLogOut(request.user));
    if (std::exchange(request.user, user.id) != user.id || !tries_as_id) {
      TRY(revoked, RevokeOfUser(server, request, reason));
    }
  }
  const auto& [count, sessions] = revoked;
  if (count == 0 && !request.handles.empty())
    return Fail(Code::kNotFound, "no session {} has such a handle", Whose(request));
  if (request.json) return fmt::format("{{\"revoked\":{}}}\n", count);
  return DeviceTable(request.user, sessions, {}, [](const ReplyTree&) { return TextRow(); }) +
         fmt::format("Ended {} {}.\n", Counted(count, "session"), Whose(request));
}

}  // namespace cloakroom
