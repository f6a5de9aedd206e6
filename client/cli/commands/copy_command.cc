#include "client/cli/commands/copy_command.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <string_view>

#include "client/cli/commands/arguments.h"
#include "client/cli/connection/conversation.h"
#include "client/cli/shell/reply_text.h"

namespace cloakroom {
namespace {

constexpr int kCopyFailed = 1, kCopyMisused = 2;

constexpr const char* kHelp =
    "Makes the server copy all keys and sessions to a Redis or Valkey, and keep them\n"
    "in sync until stopped. The server must be able to reach the address.\n"
    "Use rediss:// for TLS.";

struct CopyArguments {
  std::string url;
  bool replace = false;
  bool wait = false;
  bool status = false;
  bool stop = false;
  bool now = false;
};

// Sends a command and prints its reply, or the error. Returns whether the server has accepted it.
bool CallAndPrint(Conversation& link, const std::vector<std::string>& args) {
  const Result<bool> accepted = link.Say(args, [](const ReplyTree& reply) {
    if (!reply.is_aggregate()) fmt::print(reply.is_error() ? stderr : stdout, "{}\n", reply.text);
    for (size_t i = 0; i + 1 < reply.elements.size(); i += 2)
      fmt::print("{:<9}{}", reply.elements[i].text,
                 ReplyText(reply.elements[i + 1], ReplyForm::kRaw));
    return true;
  });
  if (!accepted) fmt::print(stderr, "cloakroom-cli: {}\n", accepted.error().message);
  return accepted.value_or(false);
}

bool Run(Conversation& link, const CopyArguments& arguments) {
  if (arguments.status) return CallAndPrint(link, {"COPYOUT", "STATUS"});
  if (arguments.stop) {
    std::vector<std::string> stop = {"COPYOUT", "STOP"};
    if (arguments.now) stop.emplace_back("NOW");
    return CallAndPrint(link, stop);
  }
  std::vector<std::string> start = {"COPYOUT", "START", arguments.url};
  if (arguments.replace) start.emplace_back("REPLACE");
  return CallAndPrint(link, start) && (!arguments.wait || CallAndPrint(link, {"COPYOUT", "WAIT"}));
}

}  // namespace

int RunCopyCommand(const Endpoint& endpoint, const std::vector<std::string>& args) {
  CopyArguments arguments;
  CLI::App app(kHelp, "cloakroom-cli [OPTIONS] copy-out");
  app.set_help_flag("--help", "Print this help and exit");
  auto* const url = app.add_option("URL", arguments.url,
                                   "The target: redis://[[user:]password@]host[:port][/db]");
  app.add_flag("--replace", arguments.replace, "Delete the target's existing data")->needs(url);
  app.add_flag("--wait", arguments.wait, "Wait until the target is in sync")->needs(url);
  auto* const status =
      app.add_flag("--status", arguments.status, "Print the progress")->excludes(url);
  auto* const stop =
      app.add_flag("--stop", arguments.stop, "Stop once all pending changes have been copied")
          ->excludes(url)
          ->excludes(status);
  app.add_flag("--now", arguments.now, "Stop immediately")->needs(stop);
  if (const auto code = ParseArguments(app, args)) return *code;
  if (arguments.url.empty() && !arguments.status && !arguments.stop) {
    fmt::print(
        stderr,
        "cloakroom-cli: copy-out needs a target address. See cloakroom-cli copy-out --help\n");
    return kCopyMisused;
  }
  Conversation link(endpoint, /*wants_resp3=*/false);
  return Run(link, arguments) ? 0 : kCopyFailed;
}

}  // namespace cloakroom
