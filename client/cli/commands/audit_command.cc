#include "client/cli/commands/audit_command.h"

#include <fmt/format.h>
#include <unistd.h>

#include "client/cli/commands/arguments.h"
#include "client/cli/commands/dialog.h"
#include "client/cli/format/json_text.h"
#include "client/cli/incident/audit_merge.h"
#include "client/cli/incident/typed_time.h"
#include "client/cli/shell/user_names.h"
#include "redis_compat/events/audit_event.h"
#include "store/uv/uv_clock.h"

namespace cloakroom {
namespace {

void AddAuditConditions(CLI::App& app, incident::AuditQuery& query) {
  const auto add_name = [&app](const char* name, std::optional<std::string>& to, const char* help) {
    app.add_option_function<std::string>(
           name, [&to](const std::string& text) { to = text; }, help)
        ->type_name("NAME");
  };
  const auto add_time = [&app](const char* name, TimeMs& to, const char* help) {
    const auto parse = [name, &to](const std::string& text) {
      const Result<incident::TypedTime> time = incident::ParseTypedTime(text);
      if (!time)
        throw CLI::ValidationError(name, fmt::format("'{}' {}", text, time.error().message));
      to = time->At(UvClock().WallMs());
    };
    app.add_option_function<std::string>(name, parse, help)->type_name("TIME");
  };
  add_name(
      "--user", query.user,
      "Only this user, by id, sessions that act as the user, and commands that ended all sessions");
  add_name("--namespace", query.ns, "Only this namespace");
  add_name("--account", query.account, "Only what this account has caused");
  const auto parse_range = [&query](const std::string& text) {
    query.ip = IpRange::Parse(text);
    if (!query.ip)
      throw CLI::ValidationError(
          "--ip", fmt::format("'{}' is not an address or a range, such as 192.0.2.0/24", text));
  };
  app.add_option_function<std::string>(
         "--ip", parse_range,
         "Only browsers and connections at this address, or in a range such as 192.0.2.0/24")
      ->type_name("ADDRESS");
  add_time("--since", query.since,
           "From a time such as 2026-12-31T13:05 (local unless it has Z or an offset), a unix "
           "time, or an age such as 2h");
  add_time("--until", query.until, "Before this time");
  app.add_option("--event", query.events, "Only these events; may be repeated")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->check(CLI::IsMember(
          std::vector<std::string>(std::begin(kAuditEventNames), std::end(kAuditEventNames))));
}

}  // namespace

int RunAuditCommand(const std::vector<std::string>& args, bool json) {
  Dialog dialog("audit");
  std::vector<std::string> paths;
  incident::AuditQuery query;
  CLI::App app("Merges audit logs by time, and prints the lines that match. Needs no server.",
               "cloakroom-cli audit");
  app.set_help_flag("--help", "Print this help and exit");
  app.add_option("FILE", paths, "An audit log, plain or in gzip format; -: standard input")
      ->required();
  AddAuditConditions(app, query);
  app.add_flag("--json", json, "Print the lines as they are");
  if (const auto code = ParseArguments(app, args)) return *code;
  if (query.since >= query.until) return dialog.Misused("--since must be earlier than --until");
  const bool is_terminal = isatty(STDOUT_FILENO) != 0;
  bool has_user = false;
  const auto print = [&](const incident::AuditRecord& record) {
    has_user = has_user || (query.user && record.Concerns(*query.user));
    std::string line = !json         ? record.Text()
                       : is_terminal ? WithPrintableJson(record.json())
                                     : record.json();
    return dialog.Print(line += '\n');
  };
  const Result<void> merged = incident::MergeAuditLogs(
      paths, query, [&dialog](const std::string& message) { dialog.Warn(message); }, print);
  if (!merged) return dialog.Finish(tl::unexpected(merged.error()));
  if (query.user && !has_user)
    dialog.Warn(
        fmt::format("no matching line has the user {}{}", *query.user,
                    LooksLikeEmail(*query.user) ? ". `users show` prints an email's id" : ""));
  return dialog.Finish("");
}

}  // namespace cloakroom
