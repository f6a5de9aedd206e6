// Parses the global options of cloakroom-cli, and dispatches the remaining arguments.

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <optional>
#include <span>
#include <string_view>

#include "client/cli/commands/access_command.h"
#include "client/cli/commands/arguments.h"
#include "client/cli/commands/audit_command.h"
#include "client/cli/commands/backup_command.h"
#include "client/cli/commands/cluster_command.h"
#include "client/cli/commands/console_command.h"
#include "client/cli/commands/copy_command.h"
#include "client/cli/commands/copy_in_command.h"
#include "client/cli/commands/doctor_command.h"
#include "client/cli/commands/ready_command.h"
#include "client/cli/commands/ring_command.h"
#include "client/cli/commands/sessions_command.h"
#include "client/cli/commands/table_command.h"
#include "client/cli/commands/users_command.h"
#include "client/cli/shell/shell.h"
#include "client/link.h"
#include "redis_compat/resp/redis_url.h"
#include "store/base/version.h"

namespace cloakroom {
namespace {

constexpr int kWrongUsage = 2;

constexpr const char* kToolHelp =
    R"(Sends a command to a Cloakroom or Redis server, and prints the reply. Without a
command it opens a prompt, or runs the lines of standard input.

Commands of the tool itself, each with its own --help:
  sessions              List, end or sum up sessions by user, address, age or device
  users                 List, search, show, block or erase users
  access                List or reset all that has access to a server or cluster
  audit                 Merge and search the audit logs of nodes
  console               Show users, applications and the cluster in a browser
  cluster               Create, inspect and change a cluster
  backup                Create, list, verify and restore backups
  doctor                Check whether a server or cluster is ready for production
  table                 Import and export users and friendships
  copy-in               Import the keys of a Redis or a Redis Cluster
  copy-out              Keep a copy of all data in a Redis
  ring                  Simulate and draw how keys are placed on shards

Help and health checks:
  help [COMMAND]        Describe a server command
  -p ADMIN-PORT ready   Check that the server serves clients; needs no password
  -p ADMIN-PORT alive   Check that the server process responds)";

int Misused(std::string_view message) {
  fmt::print(stderr, "cloakroom-cli: {}\n", message);
  return kWrongUsage;
}

/// Overwrites passwords in the arguments, because every user of the machine can read them: the
/// value of -a, and the part before the @ of an address.
void HidePasswords(std::span<char* const> arguments, std::string_view password) {
  constexpr std::string_view kScheme = "://";
  for (char* const argument : arguments) {
    const std::string_view text(argument);
    const size_t scheme = text.find(kScheme);
    const size_t at = text.rfind('@');
    if (text.ends_with(password))
      std::fill_n(argument + text.size() - password.size(), password.size(), '*');
    if (scheme != text.npos && at != text.npos && scheme + kScheme.size() < at)
      std::fill(argument + scheme + kScheme.size(), argument + at, '*');
  }
}

/// The TLS options, named as in redis-cli.
struct TlsArguments {
  bool on = false;
  bool insecure = false;
  TlsOptions options;
  std::vector<CLI::Option*> details;

  void AddTo(CLI::App& app) {
    app.add_flag("--tls", on, "Use TLS; the options below need this, or rediss://")->group("TLS");
    const auto add = [&app](const char* name, const char* value, std::string& to,
                            const char* help) {
      return app.add_option(name, to, help)->type_name(value)->group("TLS");
    };
    details = {
        add("--cacert", "FILE", options.ca_file, "CA certificates to trust; default: the system's"),
        add("--cacertdir", "DIR", options.ca_folder, "A directory of CA certificates"),
        add("--cert", "FILE", options.cert_file, "The client certificate"),
        add("--key", "FILE", options.key_file, "The private key of the client certificate"),
        add("--sni", "NAME", options.server_name,
            "The name that the server's certificate must have; default: the host"),
        app.add_flag("--insecure", insecure, "Do not check the server's certificate")
            ->group("TLS")};
  }

  void ThrowIfUnused() const {
    for (const CLI::Option* const option : details)
      if (!on && option->count() > 0) throw CLI::RequiresError(option->get_name(), "--tls");
  }

  [[nodiscard]] std::optional<TlsOptions> Chosen() const {
    if (!on) return std::nullopt;
    TlsOptions chosen = options;
    chosen.name_advice =
        "Connect to one of its names, give one with --sni NAME, or turn off all checks with "
        "--insecure";
    if (insecure) chosen.check = TlsOptions::Check::kNothing;
    if (const char* password = std::getenv("CLOAKROOM_KEY_PASS")) chosen.key_password = password;
    return chosen;
  }
};

/// Applies the URL given with -u. Explicit options take precedence over its parts.
void ApplyUrl(const CLI::App& app, const std::string& text, Endpoint& endpoint, TlsArguments& tls) {
  const Result<RedisUrl> url = ParseRedisUrl(text);
  if (!url) throw CLI::ValidationError("-u", url.error().message);
  if (app.count("--host") == 0) endpoint.host = url->address.host;
  if (app.count("--port") == 0) endpoint.port = url->address.port;
  if (app.count("--user") == 0) endpoint.user = url->user;
  if (app.count("--pass") == 0 && !url->password.empty()) endpoint.password = url->password;
  if (app.count("-n") == 0) endpoint.database = static_cast<int>(url->db);
  tls.on = tls.on || url->tls;
}

bool QueriesCluster(const std::vector<std::string>& args) {
  return args.size() > 1 && args[0] == "cluster" &&
         (args[1] == "status" || args[1] == "locate" || args[1] == "plan");
}

/// Runs the cloakroom-cli subcommands that are also available at the prompt and from standard
/// input.
std::optional<int> RunOwnCommand(Conversation& server, const std::vector<std::string>& args,
                                 bool as_json) {
  if (server.in_transaction()) return std::nullopt;
  if (args.front() == "sessions") return RunSessionsCommand(server, args, as_json);
  if (args.front() == "users") return RunUsersCommand(server, args, as_json);
  if (!QueriesCluster(args)) return std::nullopt;
  std::vector<std::string> all = args;
  if (as_json) all.emplace_back("--json");
  return RunClusterCommand(server.endpoint(), all);
}

int RunArgs(const ShellOptions& options, const std::vector<std::string>& args) {
  if (args.empty() || QueriesCluster(args)) return RunShell(options, args);
  const std::string& name = args.front();
  if (name.starts_with('-')) return Misused("unknown option " + name);
  if (name == "audit") return RunAuditCommand(args, options.form == ReplyForm::kJson);
  if (name == "access")
    return RunAccessCommand(options.endpoint, args, options.form == ReplyForm::kJson);
  if (name == "doctor")
    return RunDoctorCommand(options.endpoint, args, options.form == ReplyForm::kJson);
  int (*part)(const Endpoint&, const std::vector<std::string>&) = nullptr;
  if (args.size() == 1 && (name == "ready" || name == "alive"))
    part = [](const Endpoint& at, const auto& all) { return RunReadyCommand(at, all.front()); };
  if (ManagesCluster(args))
    part = [](const Endpoint& at, const auto& all) { return RunClusterCommand(at, all); };
  if (ManagesBackups(args)) part = RunBackupCommand;
  if (name == "console") part = RunConsoleCommand;
  if (name == "copy-in") part = RunCopyInCommand;
  if (name == "copy-out") part = RunCopyCommand;
  if (name == "table") part = RunTableCommand;
  if (part == nullptr) return RunShell(options, args);
  if (options.form == ReplyForm::kJson)
    return Misused(
        "--json is for commands of the server, access, audit, doctor, sessions, users and cluster "
        "status, "
        "locate and plan");
  return part(options.endpoint, args);
}

int RunCommand(int argc, char** argv) {
  Endpoint endpoint;
  endpoint.timeout = {};  // no timeout: commands may be slow, and the user can interrupt them
  // REDISCLI_AUTH is safer than a password argument, which any local user can see until
  // HidePasswords() has run.
  if (const char* password = std::getenv("REDISCLI_AUTH")) endpoint.password = password;
  const bool is_terminal = isatty(STDOUT_FILENO) != 0;
  bool raw = !is_terminal;
  bool as_json = false, as_resp2 = false, as_resp3 = false;
  std::string url;

  CLI::App app(kToolHelp, "cloakroom-cli [OPTIONS] [COMMAND [ARGUMENT ...]]");
  app.footer("Exit status: 0 on success, 1 on an error or no reply, 2 on invalid usage.");
  app.set_help_flag("--help", "Print this help and exit");
  app.set_version_flag(
      "--version", fmt::format("cloakroom-cli {} commit={}", kCloakroomVersion, kCloakroomCommit),
      "Print the version and exit");
  app.prefix_command();
  app.add_option("-h,--host", endpoint.host, "The server's address")
      ->type_name("HOST")
      ->take_last()
      ->capture_default_str();
  auto* port = app.add_option("-p,--port", endpoint.port, "The server's port");
  port->check(CLI::Range(1, 65535))->capture_default_str();
  app.add_option("-s,--socket", endpoint.socket, "A unix socket, instead of address and port")
      ->type_name("PATH");
  app.add_option("-u,--url", url,
                 "redis://[[user:]password@]host[:port][/db], or rediss:// for TLS")
      ->type_name("URL")
      ->excludes("--socket");
  app.add_option("--user", endpoint.user, "The account to authenticate as")->type_name("NAME");
  app.add_option("-a,--pass", endpoint.password, "The password; or REDISCLI_AUTH")
      ->type_name("PASSWORD");
  app.add_option("-n", endpoint.database, "The database")
      ->check(CLI::Range(0, 65535))
      ->capture_default_str();
  app.add_flag("--raw,!--no-raw", raw, "Print raw bytes, or quote them as on a terminal");
  app.add_flag("--json", as_json, "Print each reply as a line of JSON")->excludes("--raw");
  app.add_flag("-2", as_resp2, "Use RESP2, where maps are flat lists");
  app.add_flag("-3", as_resp3, "Use RESP3, as on a terminal and with --json")->excludes("-2");
  TlsArguments tls;
  tls.AddTo(app);
  UsePlainHelp(app);

  try {
    app.parse(argc, argv);
    ThrowIfDangerous(app);
    if (app.count("--url") > 0) ApplyUrl(app, url, endpoint, tls);
    tls.ThrowIfUnused();
  } catch (const CLI::ParseError& error) {
    return ReportParseError(app, error);
  }
  endpoint.tls = tls.Chosen();
  const std::vector<std::string> args = app.remaining();
  HidePasswords({argv + 1, argv + argc}, endpoint.password);
  using enum ReplyForm;
  const ReplyForm form = as_json ? kJson : raw ? kRaw : is_terminal ? kTerminal : kQuoted;
  const bool wants_resp3 = as_resp3 || (!as_resp2 && (form == kJson || form == kTerminal));
  const int status = RunArgs({endpoint, form, wants_resp3, RunOwnCommand}, args);
  if (status != 0) ReportMissingValues(app);
  return status;
}

}  // namespace
}  // namespace cloakroom

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);
  if (argc > 1 && std::string_view(argv[1]) == "ring") return cloakroom::RunRingCommand(argc, argv);
  return cloakroom::RunCommand(argc, argv);
}
