// cloakroom-cli sends a command and prints its reply. `cluster ...` manages a cluster. `copy-in`
// follows a Redis into it. `copy-out` has the server copy itself into a Redis. `ready` and `alive`
// ask admin-port. `ring ...` simulates and draws the ring. `table ...` imports, exports, checks and
// drops users and friendships.

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <optional>
#include <span>
#include <string_view>

#include "client/cli/cluster_command.h"
#include "client/cli/copy_command.h"
#include "client/cli/copy_in_command.h"
#include "client/cli/ready_command.h"
#include "client/cli/reply_text.h"
#include "client/cli/ring_command.h"
#include "client/cli/table_command.h"
#include "client/link.h"
#include "store/base/version.h"

namespace cloakroom {
namespace {

constexpr int kFailed = 1, kWrongUsage = 2;

void Print(const redisReply& reply, bool raw) {
  const std::string text = raw ? ReplyForPrograms(reply) : ReplyForPeople(reply);
  std::fwrite(text.data(), 1, text.size(), stdout);
  std::fflush(stdout);
}

// Sends a command and prints its reply. For MONITOR, prints lines until the connection ends.
int SendCommand(const Endpoint& endpoint, const std::vector<std::string>& words, bool raw) {
  auto link = Link::Open(endpoint);
  if (!link) {
    fmt::print(stderr, "cloakroom-cli: {}\n", link.error().message);
    return kFailed;
  }
  const bool endless = CLI::detail::to_lower(words.front()) == "monitor";
  auto reply = link->Call(words);
  while (reply) {
    Print(**reply, raw);
    if ((*reply)->type == REDIS_REPLY_ERROR) return kFailed;
    if (!endless) return std::ferror(stdout) == 0 ? 0 : kFailed;
    reply = link->Next();
  }
  fmt::print(stderr, "cloakroom-cli: {}\n", reply.error().message);
  return kFailed;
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

/// The options of TLS, with the names that redis-cli gives them.
struct TlsArguments {
  bool on = false;
  bool insecure = false;
  TlsOptions options;

  void AddTo(CLI::App& app) {
    auto* const tls = app.add_flag("--tls", on, "Speak TLS");
    app.add_option("--cacert", options.ca_file, "Authorities to trust; default: the system's")
        ->needs(tls);
    app.add_option("--cacertdir", options.ca_folder, "A folder of authorities")->needs(tls);
    app.add_option("--cert", options.cert_file, "The certificate of this client")->needs(tls);
    app.add_option("--key", options.key_file, "Its private key")->needs(tls);
    app.add_option("--sni", options.server_name, "The name that the server's certificate must have")
        ->needs(tls);
    app.add_flag("--insecure", insecure, "Do not check the server's certificate")->needs(tls);
  }

  /// Certificates that were made for Redis often name no host, because redis-cli asks for none. But
  /// the authorities of the system sign for anybody.
  [[nodiscard]] std::optional<TlsOptions> Chosen() const {
    if (!on) return std::nullopt;
    TlsOptions chosen = options;
    const bool own = !options.ca_file.empty() || !options.ca_folder.empty();
    if (own && options.server_name.empty()) chosen.check = TlsOptions::Check::kAuthority;
    if (insecure) chosen.check = TlsOptions::Check::kNothing;
    if (const char* password = std::getenv("CLOAKROOM_KEY_PASS")) chosen.key_password = password;
    return chosen;
  }
};

int RunCommand(int argc, char** argv) {
  Endpoint endpoint;
  endpoint.timeout = {};  // a command may take long, and the user can interrupt it
  // Until HidePasswords has run, every user of the machine can read a password in the arguments. A
  // variable of the environment avoids that.
  if (const char* password = std::getenv("REDISCLI_AUTH")) endpoint.password = password;
  bool raw = isatty(STDOUT_FILENO) == 0;

  CLI::App app(
      "cloakroom-cli [OPTIONS] COMMAND [ARGUMENT ...]: sends a command to a Cloakroom or Redis "
      "server\n"
      "and prints the reply.\n"
      "  cloakroom-cli cluster --help         founds, shows and changes a cluster\n"
      "  cloakroom-cli copy-in --help         takes over the keys of a Redis or a Redis Cluster\n"
      "  cloakroom-cli copy-out --help        keeps a copy of all data in a Redis\n"
      "  cloakroom-cli table --help           imports and exports users and friendships\n"
      "  cloakroom-cli -p ADMIN-PORT ready    whether the server serves clients; needs no "
      "password\n"
      "  cloakroom-cli -p ADMIN-PORT alive    whether its process works\n"
      "  cloakroom-cli ring simulate --help   keys that move when shards join or leave\n"
      "  cloakroom-cli ring draw --help       the ring as a picture\n"
      "Exits with 0, 1 when there was no reply or it was an error, 2 when an option is wrong.",
      "cloakroom-cli");
  app.set_help_flag("--help", "Print this and exit");
  app.set_version_flag(
      "--version", fmt::format("cloakroom-cli {} commit={}", kCloakroomVersion, kCloakroomCommit),
      "Print the version and exit");
  app.prefix_command();
  app.add_option("-h,--host", endpoint.host, "The server's address")->capture_default_str();
  auto* port = app.add_option("-p,--port", endpoint.port, "Its port");
  port->check(CLI::Range(1, 65535))->capture_default_str();
  app.add_option("-s,--socket", endpoint.socket, "A unix socket, in place of address and port");
  app.add_option("--user", endpoint.user, "The user to authenticate as");
  app.add_option("-a,--pass", endpoint.password, "The password; or REDISCLI_AUTH");
  app.add_option("-n", endpoint.database, "The database")
      ->check(CLI::Range(0, 65535))
      ->capture_default_str();
  app.add_flag("--raw,!--no-raw", raw, "Bytes as they are; the default unless on a terminal");
  TlsArguments tls;
  tls.AddTo(app);

  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : kWrongUsage;
  }
  endpoint.tls = tls.Chosen();
  const std::vector<std::string> words = app.remaining();
  HidePasswords({argv + 1, argv + argc}, endpoint.password);
  if (words.empty()) {
    fmt::print(stderr, "cloakroom-cli: which command? See cloakroom-cli --help\n");
    return kWrongUsage;
  }
  if (words.front().starts_with('-')) {
    fmt::print(stderr, "cloakroom-cli: there is no option {}\n", words.front());
    return kWrongUsage;
  }
  if (words.size() == 1 && (words.front() == "ready" || words.front() == "alive"))
    return RunReadyCommand(endpoint, words.front());
  if (ManagesCluster(words)) return RunClusterCommand(endpoint, words);
  if (words.front() == "copy-in") return RunCopyInCommand(endpoint, words);
  if (words.front() == "copy-out") return RunCopyCommand(endpoint, words);
  if (words.front() == "table") return RunTableCommand(endpoint, words);
  return SendCommand(endpoint, words, raw);
}

}  // namespace
}  // namespace cloakroom

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);
  if (argc > 1 && std::string_view(argv[1]) == "ring") return cloakroom::RunRingCommand(argc, argv);
  return cloakroom::RunCommand(argc, argv);
}
