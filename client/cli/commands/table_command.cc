#include "client/cli/commands/table_command.h"

#include <absl/time/time.h>
#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <iostream>
#include <optional>

#include "client/cli/cluster/cluster_link.h"
#include "client/cli/cluster/cluster_progress.h"
#include "client/cli/commands/arguments.h"
#include "client/cli/format/folded_text.h"
#include "client/cli/table/commands.h"
#include "client/cli/table/file/columns.h"
#include "client/cli/table/file/friend_columns.h"
#include "client/cli/table/file/values.h"

namespace cloakroom {
namespace {

constexpr int kTableFailed = 1, kTableMisused = 2;

/// The arguments of the `table` command. An empty string means that the option was not given.
struct TableArguments {
  std::string kind;
  tables::Target target;
  int patience_s = 60;
  size_t connections = 0;
  tables::ImportOptions in;
  std::string separator, quotes, escapes, old_export, dates, time_unit, zone, default_state;
  std::vector<std::string> map;
  tables::ExportOptions out;
  bool is_confirmed = false;
};

CLI::App* AddTableCommand(CLI::App& app, const char* name, const char* help, TableArguments& a) {
  CLI::App* const command = app.add_subcommand(name, help);
  command->add_option("TABLE", a.kind, "The table")
      ->required()
      ->check(CLI::IsMember({"users", "friends"}));
  command->add_option("NS", a.target.ns, "The namespace")->required();
  command
      ->add_option("--connections", a.connections,
                   "Number of connections for writes; default: depends on the number of shards")
      ->check(CLI::Range(1, 512));
  command
      ->add_option("--retry-timeout", a.patience_s,
                   "Seconds to keep retrying while a server is unavailable")
      ->type_name("SECONDS")
      ->check(CLI::Range(0, 86'400))
      ->capture_default_str();
  RefuseOption(*command, "--patience", "--retry-timeout");
  return command;
}

void AddImportOptions(CLI::App& command, TableArguments& a) {
  tables::FileOptions& file = a.in.file;
  command.add_option("FILE", a.in.path, "CSV, tab-separated text, or JSON; -: standard input")
      ->required();
  command.add_flag("--update", a.in.updates, "Also update existing users");
  command.add_flag("--dry-run", a.in.only_checks,
                   "Only validate the file, including a check for duplicates");
  command
      .add_option("--refused", a.in.refused_path,
                  "The file for rejected rows; default: FILE.refused")
      ->type_name("FILE");
  command
      .add_option("--encoding", file.encoding,
                  "The encoding, by its iconv name, such as WINDOWS-1252; default: that of the "
                  "byte order mark, or UTF-8")
      ->type_name("NAME");
  const auto add = [&command](const char* name, auto& value, const char* help) {
    return command.add_option(name, value, help)->group("File format (detected where possible)");
  };
  add("--map", a.map,
      "Import a column as a field; friends have a, b, state, since; - leaves it out")
      ->type_name("SOURCE=FIELD")
      ->allow_extra_args(false);
  add("--model", file.model, "The model to import from a Django dump, such as auth.user")
      ->type_name("NAME");
  add("--columns", file.columns, "Names of the columns, such as id,email,-,name; - leaves one out")
      ->type_name("NAMES")
      ->delimiter(',')
      ->allow_extra_args(false);
  add("--header-line", file.header_line, "The line of the header; 0: there is none")
      ->check(CLI::NonNegativeNumber);
  add("--separator", a.separator, "The column separator: one character, or `tab`")
      ->type_name("CHAR");
  add("--old-export", a.old_export, "Whether it is a CSV export of version 0.2.0")
      ->check(CLI::IsMember({"yes", "no"}));
  add("--quotes", a.quotes, "Whether quotes enclose cells")->check(CLI::IsMember({"yes", "no"}));
  add("--escapes", a.escapes, "Whether backslashes are escape characters")
      ->check(CLI::IsMember({"yes", "no"}));
  command
      .add_option_function<std::string>(
          "--null", [&file](const std::string& text) { file.null_word = text; },
          "The text that marks a missing value, besides \\N; '': none")
      ->group("File format (detected where possible)");
  add("--default-state", a.default_state, "The state of friendship rows that have none")
      ->check(CLI::IsMember({"friends", "sent", "received"}));
  add("--dates", a.dates, "What 01/02/2024 means")
      ->check(CLI::IsMember({"day-first", "month-first"}));
  add("--time-unit", a.time_unit, "The unit of numbers in `since`; days: as in a spreadsheet")
      ->check(CLI::IsMember({"s", "ms", "days"}));
  add("--zone", a.zone,
      "The time zone of times without an offset, such as Europe/Berlin; default: UTC")
      ->type_name("NAME");
  command.add_flag("--any-ids", file.any_ids, "Accept ids such as 1.2E+15 as they are");
  command.add_flag("--keep-case", file.keeps_case, "Do not convert field names to lower case");
}

Result<void> ReadMappings(const std::vector<std::string>& args, tables::FileOptions& file) {
  for (const std::string& text : args) {
    const size_t at = text.rfind('=');
    if (at == text.npos || at == 0 || Folded(text.substr(at + 1)).empty())
      return Fail(Code::kInvalid, "--map {} must be SOURCE=FIELD, or SOURCE=- to leave it out",
                  text);
    const tables::Mapping mapping{text.substr(0, at), text.substr(at + 1)};
    if (file.kind == tables::Kind::kFriends && tables::FriendField(mapping.field).empty())
      return Fail(Code::kInvalid, "--map {}: the field must be a, b, state, since or -", text);
    if (std::ranges::count(file.map, mapping.source, &tables::Mapping::source) > 0)
      return Fail(Code::kInvalid, "--map names the column {} twice", mapping.source);
    file.map.push_back(mapping);
  }
  return {};
}

void WarnOfUnusedOptions(const CLI::App& command, const TableArguments& a) {
  const auto warn = [&command](std::initializer_list<const char*> names, const char* where) {
    for (const char* const name : names)
      if (const CLI::Option* option = command.get_option_no_throw(name); option && !option->empty())
        fmt::print(stderr, "cloakroom-cli: note: {} has no effect {}\n", name, where);
  };
  if (a.kind == "users")
    warn({"--default-state", "--dates", "--time-unit", "--zone", "--rows"}, "on users");
  if (a.kind == "friends") warn({"--keep-case"}, "on friends");
  if (a.in.only_checks) warn({"--refused", "--connections", "--retry-timeout"}, "with --dry-run");
}

/// Converts the textual command-line options into FileOptions.
Result<void> ReadFileOptions(TableArguments& a, tables::Kind kind) {
  tables::FileOptions& file = a.in.file;
  file.kind = kind;
  file.name = a.in.path.substr(a.in.path.rfind('/') + 1);
  if (kind == tables::Kind::kFriends) file.default_state = tables::ParseState(a.default_state);
  TRY_VOID(ReadMappings(a.map, file));
  if (a.in.updates && kind == tables::Kind::kFriends)
    return Fail(Code::kInvalid, "--update is only for users");
  if (!a.old_export.empty()) file.is_old_export = a.old_export == "yes";
  if (a.separator == "tab" || a.separator == "\\t") a.separator = "\t";
  if (a.separator.size() > 1 || a.separator.find_first_of("\"\\\r\n") == 0)
    return Fail(
        Code::kInvalid,
        "--separator must be `tab` or one ASCII character, not a quote, a backslash or a line end");
  if (!a.separator.empty()) file.separator = a.separator.front();
  if (!a.quotes.empty()) file.quotes = a.quotes == "yes";
  if (!a.escapes.empty()) file.escapes = a.escapes == "yes";
  if (a.dates == "day-first") file.times.order = DateOrder::kDayFirst;
  if (a.dates == "month-first") file.times.order = DateOrder::kMonthFirst;
  if (a.time_unit == "s") file.times.unit = TimeUnit::kSeconds;
  if (a.time_unit == "ms") file.times.unit = TimeUnit::kMilliseconds;
  if (a.time_unit == "days") file.times.unit = TimeUnit::kDays;
  if (a.zone.empty() || absl::LoadTimeZone(a.zone, &file.times.zone)) return {};
  return Fail(Code::kInvalid, "--zone {} is unknown: /usr/share/zoneinfo or TZDIR has no such zone",
              a.zone);
}

/// Chooses the number of connections. A single connection preserves the file's row order. With
/// several shards, many are needed, because claiming a unique value in another shard blocks a
/// connection.
Result<size_t> ConnectionsFor(const Endpoint& endpoint, tables::Kind kind) {
  TRY(Link link, Link::Open(endpoint));
  const Result<ClusterReport> report = AskReport(link);
  if (!report || report->shards.size() <= 1) return 1;
  return kind == tables::Kind::kUsers ? 96 : 8;
}

bool UserConfirmsDrop(const TableArguments& a) {
  fmt::print(stderr, "Delete all {} of the namespace {}? [y/N] ",
             a.kind == "users" ? "users, and their sessions," : "friendships",
             tables::Quoted(a.target.ns));
  std::string answer;
  std::getline(std::cin, answer);
  if (isatty(STDIN_FILENO) == 0) std::fputs("\n", stderr);
  return Folded(answer) == "y" || Folded(answer) == "yes";
}

Result<tables::Outcome> RunOnTable(const std::string& command, tables::Kind kind,
                                   TableArguments& a) {
  a.target.patience_ms = a.patience_s * TimeMs{1000};
  if (!a.in.only_checks) {
    TRY(const size_t fitting, ConnectionsFor(a.target.endpoint, kind));
    a.target.connections = a.connections == 0 ? fitting : a.connections;
  }
  if (command == "drop" && !a.is_confirmed && !UserConfirmsDrop(a))
    return Fail(Code::kInvalid, "nothing was deleted; --yes deletes without asking");
  Progress progress("");
  // Hide the progress bar, which would be mixed in with the exported rows.
  const bool is_quiet = command == "export" && a.out.path == "-" && isatty(STDOUT_FILENO) != 0;
  Meter meter({Progress::kLookEachMs,
               [&](std::optional<double> done, const std::string& text) {
                 if (!is_quiet) progress.Show(done, text);
               },
               [&](const std::string& line) { progress.Say(line); },
               [&](const std::string& line) { progress.Say(line, stdout); }});
  Result<tables::Outcome> outcome = command == "import"   ? Import(a.target, a.in, meter)
                                    : command == "export" ? Export(a.target, kind, a.out, meter)
                                    : command == "check"  ? Repair(a.target, kind, meter)
                                                          : Drop(a.target, kind, meter);
  progress.EraseBar();
  return outcome;
}

}  // namespace

int RunTableCommand(const Endpoint& endpoint, const std::vector<std::string>& args) {
  TableArguments a;
  a.target.endpoint = endpoint;
  CLI::App app("Works on all users or friendships of a namespace, on one server or in a cluster.",
               "cloakroom-cli [OPTIONS] table");
  app.set_help_flag("--help", "Print this help and exit");
  app.require_subcommand(1);
  AddImportOptions(*AddTableCommand(app, "import", "Import a file; safe to run again", a), a);
  CLI::App* const out = AddTableCommand(app, "export", "Export as JSON lines or CSV", a);
  out->add_option("FILE", a.out.path, "The output file; default: standard output");
  out->add_flag("--csv", a.out.as_csv,
                "Write CSV for spreadsheets; text that may be a formula is prefixed with '");
  out->add_option("--rows", a.out.rows, "Number of rows per friendship")
      ->check(CLI::Range(1, 2))
      ->capture_default_str();
  AddTableCommand(app, "check", "Repair the table and advance its id sequence after data loss", a);
  AddTableCommand(app, "drop", "Delete all rows", a)
      ->add_flag("-y,--yes", a.is_confirmed, "Do not ask for confirmation");
  if (const auto code = ParseArguments(app, args)) return *code;
  const tables::Kind kind = a.kind == "users" ? tables::Kind::kUsers : tables::Kind::kFriends;
  Result<void> read = ReadFileOptions(a, kind);
  if (a.target.ns.empty() || a.target.ns.size() > 255)
    read = Fail(Code::kInvalid, "NS has {} bytes, must have 1 to 255", a.target.ns.size());
  if (!read) {
    fmt::print(stderr, "cloakroom-cli: {}\n", read.error().message);
    return kTableMisused;
  }
  const CLI::App& command = *app.get_subcommands().front();
  a.in.file.has_no_header = command.get_name() == "import" && command.count("--header-line") > 0 &&
                            a.in.file.header_line == 0;
  WarnOfUnusedOptions(command, a);
  const Result<tables::Outcome> outcome = RunOnTable(command.get_name(), kind, a);
  if (!outcome) {
    fmt::print(stderr, "cloakroom-cli: {}\n", outcome.error().message);
    return kTableFailed;
  }
  fmt::print(out->parsed() ? stderr : stdout, "{}\n", outcome->summary);
  return outcome->is_clean ? 0 : kTableFailed;
}

}  // namespace cloakroom
