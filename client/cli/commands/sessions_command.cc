#include "client/cli/commands/sessions_command.h"

#include <fmt/format.h>
#include <unistd.h>

#include <optional>

#include "client/cli/commands/arguments.h"
#include "client/cli/commands/dialog.h"
#include "client/cli/incident/logged_sessions.h"
#include "client/cli/incident/session_search.h"
#include "client/cli/incident/summary_text.h"
#include "client/cli/shell/session_tables.h"
#include "store/base/format.h"

namespace cloakroom {
namespace {

constexpr size_t kReasonBytesMax = 200;

/// The arguments for listing or revoking sessions across a namespace, or by condition.
struct SearchArguments {
  std::optional<std::string> user;
  incident::SessionFilter::Options conditions;
  std::vector<std::string> audit_logs;
  bool revokes = false;
  bool is_dry_run = false;
  bool is_confirmed = false;
};

void AddSearchOptions(CLI::App& command, incident::SessionFilter::Options& conditions) {
  const auto add = [&command](const char* name, const char* value, auto& to, const char* help) {
    return command
        .add_option_function<std::string>(
            name, [&to](const std::string& text) { to = text; }, help)
        ->type_name(value)
        ->group("Conditions, which must all hold");
  };
  add("--ip", "ADDRESS", conditions.ip, "From this address, or a range such as 192.0.2.0/24");
  add("--before", "TIME", conditions.before,
      "Logged in before a time such as 2026-12-31T13:05 (local unless it has Z or an offset), a "
      "unix time, now, or an age such as 2h");
  add("--since", "TIME", conditions.since, "Logged in at this time or later");
  add("--acting-as", "USER", conditions.acting_as, "Impersonates this user");
  add("--agent", "PATTERN", conditions.agent,
      "The User-Agent contains this text, in any case; with * or ?, it matches as a whole");
  command.add_option("--meta", conditions.meta, "Has this metadata; may be repeated")
      ->type_name("NAME=VALUE")
      ->allow_extra_args(false)
      ->group("Conditions, which must all hold");
}

Result<std::string> RevokeMatches(incident::SessionSearch& search, incident::Retrier& retrier,
                                  const SearchArguments& a, const SessionsRequest& request,
                                  const std::string& reason, Dialog& dialog) {
  const bool json = request.json;
  if (a.is_dry_run || !a.is_confirmed) {
    TRY(const uint64_t count, search.Count());
    if (a.is_dry_run && json) return fmt::format("{{\"matches\":{}}}\n", count);
    if (a.is_dry_run) return fmt::format("Would end {}.\n", search.Describe(count));
    if (isatty(STDIN_FILENO) == 0)
      return Fail(Code::kInvalid, "found {}, but there is no terminal to confirm on: add --yes",
                  search.Describe(count));
    if (count == 0 && json) return "{\"revoked\":0}\n";
    if (count == 0) return fmt::format("Found {}.\n", search.Describe(0));
    if (!dialog.Confirms(fmt::format("End {}?", search.Describe(count))))
      return Fail(Code::kInvalid, "nothing was ended");
  }
  TRY(auto revocation, search.Revoke(reason));
  if (!a.audit_logs.empty()) {
    const incident::AuditQuery query{
        .user = a.user, .ns = request.ns, .ip = IpRange::Parse(*a.conditions.ip)};
    const auto warn = [&dialog](const std::string& message) { dialog.Warn(message); };
    TRY(const uint64_t logged, RevokeLoggedSessions(retrier, a.audit_logs, query, reason, warn));
    revocation.ended += logged;
  }
  if (revocation.newer > 0)
    dialog.Warn(fmt::format("not ended: {} that began meanwhile",
                            Counted(revocation.newer, "matching session")));
  if (json) return fmt::format("{{\"revoked\":{}}}\n", revocation.ended);
  return fmt::format("Ended {}{}.\n", retrier.has_repeated() ? "at least " : "",
                     search.Describe(revocation.ended));
}

void WarnIfEmpty(Conversation& server, const std::string& ns, Dialog& dialog) {
  if (const auto stats = server.Ask({"SESSION.STATS", ns}); stats && (*stats)["live"].Number() == 0)
    dialog.Warn(fmt::format("the namespace {} has no sessions at all", ns));
}

int RunSummary(Conversation& server, const SessionsRequest& request, const std::string& since,
               Dialog& dialog) {
  const Result<incident::TypedTime> time = incident::ParseTypedTime(since);
  if (!time) return dialog.Misused(fmt::format("--since '{}' {}", since, time.error().message));
  Result<incident::Retrier> retrier = dialog.MakeRetrier(server);
  if (!retrier) return dialog.Finish(tl::unexpected(retrier.error()));
  WarnIfEmpty(server, request.ns, dialog);
  const auto show = [&dialog](std::optional<double> done, const std::string& text) {
    dialog.progress().Show(done, text);
  };
  Meter meter({Progress::kLookEachMs, show, {}, {}}, "session");
  return dialog.Finish(SummarizeLogins(*retrier, meter, request.ns, *time, request.json));
}

/// What is wrong with the combination of the arguments, or "".
std::string MisuseOf(const SearchArguments& a, const SessionsRequest& request,
                     const incident::SessionFilter& filter, const std::string& reason) {
  if (a.revokes && !a.user && filter.empty())
    return "revoke needs a USER, or --ip, --before, --since, --acting-as, --agent or --meta";
  if (!request.handles.empty() && !filter.empty()) return "--handle cannot be used with conditions";
  if (reason.size() <= kReasonBytesMax) return "";
  return fmt::format("--reason has {} bytes, must be at most {}", reason.size(), kReasonBytesMax);
}

Result<std::string> RunSearch(Conversation& server, UserNames& names,
                              const SessionsRequest& request, SearchArguments a,
                              const std::string& reason, Dialog& dialog) {
  if (a.user == "") return Fail(Code::kInvalid, "USER is empty");
  TRY(incident::Retrier retrier, dialog.MakeRetrier(server));
  if (a.user && !request.is_id) {
    TRY(const NamedUser user, a.revokes ? names.FindToLogOut(*a.user) : names.FindAndTell(*a.user));
    a.user = user.id;
  }
  if (a.conditions.acting_as) {
    TRY(const NamedUser user, names.FindAndTell(*a.conditions.acting_as));
    a.conditions.acting_as = user.id;
  }
  if (!a.user) WarnIfEmpty(server, request.ns, dialog);
  TRY(const auto filter, incident::SessionFilter::Parse(a.conditions));
  // Hide the progress bar, which would overwrite an unfinished line of JSON.
  const bool is_quiet = !a.revokes && request.json && isatty(STDOUT_FILENO) != 0;
  const auto show = [&](std::optional<double> done, const std::string& text) {
    if (!is_quiet) dialog.progress().Show(done, text);
  };
  Meter meter({Progress::kLookEachMs, show, {}, {}}, "session");
  incident::SessionSearch search(retrier, meter, request.ns, a.user, filter);
  if (a.revokes) return RevokeMatches(search, retrier, a, request, reason, dialog);
  TRY_VOID(search.List(request.json, [&](const std::string& text) { return dialog.Print(text); }));
  return "";
}

}  // namespace

int RunSessionsCommand(Conversation& server, const std::vector<std::string>& args, bool json) {
  Dialog dialog("sessions");
  SessionsRequest request;
  request.json = json;
  SearchArguments a;
  std::string reason;
  CLI::App app("Shows and ends the sessions of a user, or those that meet some conditions.",
               "cloakroom-cli [OPTIONS] sessions");
  app.set_help_flag("--help", "Print this help and exit");
  app.require_subcommand(0, 1);
  const auto add = [&](const char* name, const char* help) {
    CLI::App* const command = app.add_subcommand(name, help);
    command->add_option("NS", request.ns, "The namespace of the application")->required();
    command->add_flag("--json", request.json, "Print JSON, with times in unix milliseconds");
    return command;
  };
  CLI::App* const list = add("list", "Print the sessions of a user, or search the namespace");
  CLI::App* const ended = add("ended", "Print the sessions of a user that have ended, and why");
  CLI::App* const revoke = add("revoke", "Log a user out, or end the sessions that match");
  for (CLI::App* const command : {list, ended, revoke})
    command
        ->add_option("USER", request.user,
                     "The user as given at login, or an email, username or label")
        ->required(command == ended);
  CLI::App* const summary =
      add("summary", "Print when the sessions logged in, and the top addresses and agents");
  std::string ranked_since = "1d";
  summary->add_option("--since", ranked_since, "Rank the logins from this time on; default: 1d")
      ->type_name("TIME");
  dialog.AddRetryOption(*summary);
  revoke->add_flag("--id", request.is_id, "USER is an id: do not look it up");
  revoke->footer("Without --id, it fails if USER has no session, history, block or record in NS.");
  revoke->add_option("--reason", reason, "Why, for the history and the audit log")
      ->type_name("TEXT");
  CLI::Option* const handles = revoke->add_option("--handle")
                                   ->description("End only this session; may be repeated")
                                   ->type_name("HANDLE")
                                   ->take_all();
  revoke->add_flag("--dry-run", a.is_dry_run, "Only count the sessions")->excludes(handles);
  revoke->add_flag("-y,--yes", a.is_confirmed, "With conditions, do not ask for confirmation");
  for (CLI::App* const command : {list, revoke}) {
    dialog.AddRetryOption(*command);
    AddSearchOptions(*command, a.conditions);
  }
  revoke
      ->add_option(
          "--audit-log", a.audit_logs,
          "With --ip and --yes, also end the sessions that these logs show at that address")
      ->type_name("FILE")
      ->needs("--ip", "--yes")
      ->excludes("--dry-run", "--before", "--since", "--acting-as", "--agent", "--meta");
  if (const auto code = ParseArguments(app, args)) return *code;
  if (app.get_subcommands().empty())
    return dialog.Misused("expected list, ended, revoke or summary. See sessions --help");
  if (summary->parsed()) return RunSummary(server, request, ranked_since, dialog);
  const Result<incident::SessionFilter> filter = incident::SessionFilter::Parse(a.conditions);
  if (!filter) return dialog.Misused(filter.error().message);
  if (app.get_subcommands().front()->count("USER") > 0) a.user = request.user;
  request.handles = handles->results();
  a.revokes = revoke->parsed();
  if (const std::string misuse = MisuseOf(a, request, *filter, reason); !misuse.empty())
    return dialog.Misused(misuse);
  const auto warn = [&dialog](const std::string& message) { dialog.Warn(message); };
  UserNames names(server, request.ns, warn);
  const bool searches = !a.user || !filter->empty() || a.is_dry_run;
  const Result<std::string> text = searches ? RunSearch(server, names, request, a, reason, dialog)
                                   : list->parsed() ? ShowLiveSessions(server, names, request)
                                   : ended->parsed()
                                       ? ShowEndedSessions(server, names, request, warn)
                                       : RevokeAndShowSessions(server, names, request, reason);
  return dialog.Finish(text);
}

}  // namespace cloakroom
