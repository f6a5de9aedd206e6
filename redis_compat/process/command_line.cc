#include "redis_compat/process/command_line.h"

#include <algorithm>
#include <utility>

#include "redis_compat/config/cluster_settings.h"
#include "redis_compat/config/config_arguments.h"
#include "redis_compat/config/config_file.h"
#include "redis_compat/config/tls_settings.h"
#include "redis_compat/modules/all_modules.h"

namespace cloakroom {
namespace {

constexpr const char* kHelp =
    "Usage: cloakroom-server [config-file | -] [--option value ...]\n"
    "       cloakroom-server -v | --version\n"
    "       cloakroom-server -h | --help\n\n"
    "A config file has one option per line, as in redis.conf; - reads it from standard input.\n"
    "Options on the command line override those in the file.\n\n"
    "To fill an empty data directory (--dir):\n"
    "       --restore FILE               a backup, written by BACKUP\n"
    "       --recover-from PATH...       the data directories or backups of a cluster's\n"
    "                                    shards; with cluster-enabled, creates a new cluster\n"
    "       --recover-partly yes         with --recover-from: even if shards are missing\n"
    "       --import-rdb FILE            a dump.rdb of Redis or Valkey\n"
    "       --import-aof PATH            an append-only file: the manifest, its directory,\n"
    "                                    or the single file of Redis 6\n"
    "The sequences of a recovered cluster skip ahead by --id-margin (default 1000000).\n"
    "Redis data files in the directory are imported automatically.\n\n"
    "Point-in-time recovery, as far back as the log reaches (log-keep):\n"
    "       --recover-until TIME|SEQUENCE    a time as unix milliseconds, or in UTC as\n"
    "                                    '2026-11-25 10:30:00'. A time also works with\n"
    "                                    --recover-from and --merge-backup\n\n"
    "A state that may lack confirmed logouts comes back without its sessions: a backup, an\n"
    "earlier point in time, a truncated log, or a snapshot after a crash without a log.\n"
    "       --restore-revoked no         keeps them, also those that have ended since\n"
    "       --restore-revoked yes        with --recover-from: also ends those of directories\n\n"
    "Tools, which run instead of the server:\n"
    "       --export-rdb FILE            writes the state as a dump.rdb for redis-server 7, with\n"
    "                                    --recover-until an earlier state; changes nothing else\n"
    "       --merge-backup PATH... --into FILE\n"
    "                                    merges the backups, data directories\n"
    "                                    or RDB files of several shards\n"
    "       --check-log                  checks the log, and describes its contents\n"
    "       --truncate-log-at SEQUENCE   deletes this record and all later ones\n\n"
    "Examples:\n"
    "       cloakroom-server\n"
    "       cloakroom-server /etc/cloakroom.conf --port 7000\n"
    "       cloakroom-server --test-mode yes --port 0\n"
    "       cloakroom-server --port 0 --unixsocket /run/cloakroom.sock --unixsocketperm 770\n"
    "       cloakroom-server --tls-port 6380 --tls-cert-file a.crt --tls-key-file a.key "
    "--tls-auth-clients no\n"
    "       cloakroom-server --requirepass secret --bind 10.0.0.1 -::1 --loglevel verbose\n";

/// The absolute path of a file that may not exist yet.
std::string AbsoluteNewPath(const std::string& path) {
  if (path.starts_with('/')) return path;
  return AbsolutePath(".") + "/" + path;
}

/// Collects an option's path arguments, from index `at` up to the next option. Leaves `at` on the
/// last path.
Result<void> TakePaths(const std::vector<std::string>& arguments, size_t& at,
                       std::vector<std::string>& paths) {
  const std::string& option = arguments[at - 1];
  for (;; ++at) {
    if (arguments[at].empty() || arguments[at].starts_with("--"))
      return Fail(Code::kInvalid, "{} needs a value", option);
    paths.push_back(AbsoluteNewPath(AbsolutePath(arguments[at])));
    if (at + 1 == arguments.size() || arguments[at + 1].starts_with('-')) return {};
  }
}

/// Parses the options of DataRequest and removes them from `arguments`, leaving only the server's
/// options.
Result<void> TakeDataRequest(std::vector<std::string>& arguments, DataRequest& request) {
  std::vector<std::string> rest;
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& arg = arguments[i];
    if (arg == "--check-log") {
      request.check_log = true;
      continue;
    }
    if (!IsDataOption(arg)) {
      rest.push_back(arg);
      continue;
    }
    // An empty value usually comes from an unset shell variable.
    if (++i == arguments.size() || arguments[i].empty())
      return Fail(Code::kInvalid, "{} needs a value", arg);
    const std::string& value = arguments[i];
    if (arg == "--restore") request.restore = AbsolutePath(value);
    if (arg == "--restore-revoked" || arg == "--recover-partly") {
      const bool yes = EqualsIgnoreCase(value, "yes");
      if (!yes && !EqualsIgnoreCase(value, "no"))
        return Fail(Code::kInvalid, "{} '{}', must be yes or no", arg, value);
      if (arg == "--recover-partly") {
        request.recover_partly = yes;
      } else {
        request.revokes_recovered = yes;
        rest.insert(rest.end(), {arg, value});  // it is an option of the server too
      }
    }
    if (arg == "--merge-backup") TRY_VOID(TakePaths(arguments, i, request.merge_backups));
    if (arg == "--recover-from") TRY_VOID(TakePaths(arguments, i, request.recover_from));
    if (arg == "--into") request.merge_into = AbsoluteNewPath(value);
    if (arg == "--import-rdb") request.import_rdb = AbsolutePath(value);
    if (arg == "--import-aof") request.import_aof = AbsolutePath(value);
    if (arg == "--export-rdb") request.export_rdb = AbsoluteNewPath(value);
    if (arg == "--recover-until") {
      Result<RecoverUntil> until = ParseRecoverUntil(value);
      if (!until) return Fail(Code::kInvalid, "--recover-until {}", until.error().message);
      request.until = *until;
    }
    int64_t number = 0;
    if (arg != "--truncate-log-at") continue;
    if (!ParseInteger(value, number) || number <= 0)
      return Fail(Code::kInvalid, "--truncate-log-at '{}' is not a sequence number", value);
    request.truncate_log_at = static_cast<uint64_t>(number);
  }
  arguments = std::move(rest);
  return CheckDataRequest(request);
}

/// Removes the names of configuration files from `arguments`, and returns them. The first argument
/// may be a file. The first or the last one may be "-".
std::vector<std::string> TakeConfigPaths(std::vector<std::string>& arguments) {
  std::vector<std::string> paths;
  if (!arguments.empty() && (arguments[0] == "-" || !arguments[0].starts_with('-'))) {
    paths.push_back(arguments[0]);
    arguments.erase(arguments.begin());
  }
  const size_t count = arguments.size();
  const bool is_value = count > 1 && arguments[count - 2].starts_with("--");
  if (count > 0 && arguments.back() == "-" && !is_value) {
    paths.emplace_back("-");
    arguments.pop_back();
  }
  return paths;
}

}  // namespace

bool IsDataOption(std::string_view argument) {
  constexpr std::string_view kOptions[] = {
      "--restore",    "--restore-revoked", "--import-rdb",      "--import-aof",
      "--export-rdb", "--recover-until",   "--truncate-log-at", "--merge-backup",
      "--into",       "--recover-from",    "--recover-partly",  "--check-log"};
  return std::ranges::count(kOptions, argument) > 0;
}

Result<std::unique_ptr<Invocation>> ReadCommandLine(std::vector<std::string> arguments) {
  auto made = std::make_unique<Invocation>();
  Invocation& invocation = *made;
  const size_t argument_count = arguments.size();
  TRY_VOID(TakeDataRequest(arguments, invocation.data));
  const bool has_data_request = arguments.size() < argument_count;
  RegisterAllModules(invocation.registry);
  ConfigReader reader(invocation.server.config, invocation.registry, ReadIncludedFiles);
  for (const std::string& path : TakeConfigPaths(arguments)) {
    TRY(std::string text, ReadConfigFile(path));
    if (path != "-") invocation.server.config_file = AbsolutePath(path);
    TRY_VOID(reader.Read({path == "-" ? "standard input" : path, std::move(text)}));
  }
  TRY(std::string options, ArgumentsToConfigText(arguments));
  TRY_VOID(reader.Read({"", std::move(options)}));
  TRY(invocation.remarks, reader.Finish());
  TRY_VOID(invocation.server.config.CheckTestMode());
  if (invocation.server.config.settings().test_mode && has_data_request)
    return Fail(Code::kInvalid, "test-mode uses no data files, so it cannot load or inspect any");
  TRY_VOID(CheckTlsSettings(invocation.server.config.settings()));
  TRY_VOID(CheckClusterSettings(invocation.server.config.settings()));
  return made;
}

const char* HelpText() { return kHelp; }

}  // namespace cloakroom
