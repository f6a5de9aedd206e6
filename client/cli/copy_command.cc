#include "client/cli/copy_command.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <string_view>

#include "client/cli/reply_text.h"

namespace cloakroom {
namespace {

constexpr int kCopyFailed = 1, kCopyMisused = 2;

constexpr const char* kHelp =
    "cloakroom-cli [OPTIONS] copy-out redis://[[user:]password@]host[:port][/db] [--replace] "
    "[--wait]\n"
    "cloakroom-cli [OPTIONS] copy-out --status | --stop [--now]\n"
    "Has the server copy all keys and sessions into a Redis or Valkey, as that server reaches it,\n"
    "and keep them there as they are here, until it is stopped. rediss:// asks for TLS.";

struct CopyArguments {
  std::string url;
  bool replace = false;
  bool wait = false;
  bool status = false;
  bool stop = false;
  bool now = false;
};

// Sends a command and prints its reply, or the error. Returns whether the server has accepted it.
bool CallAndPrint(Link& link, const std::vector<std::string>& words) {
  const auto reply = link.Call(words);
  if (!reply) {
    fmt::print(stderr, "cloakroom-cli: {}\n", reply.error().message);
    return false;
  }
  const bool refused = (*reply)->type == REDIS_REPLY_ERROR;
  std::FILE* const out = refused ? stderr : stdout;
  if ((*reply)->type != REDIS_REPLY_ARRAY) {
    fmt::print(out, "{}", ReplyForPrograms(**reply));
    return !refused;
  }
  for (size_t i = 0; i + 1 < (*reply)->elements; i += 2) {
    const std::string name = ReplyForPrograms(*(*reply)->element[i]);
    fmt::print(out, "{:<9}{}", name.substr(0, name.size() - 1),
               ReplyForPrograms(*(*reply)->element[i + 1]));
  }
  return true;
}

bool Run(Link& link, const CopyArguments& arguments) {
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

int RunCopyCommand(const Endpoint& endpoint, const std::vector<std::string>& words) {
  CopyArguments arguments;
  CLI::App app(kHelp, "cloakroom-cli");
  app.set_help_flag("--help", "Print this and exit");
  auto* const url = app.add_option("url", arguments.url, "Where to");
  app.add_flag("--replace", arguments.replace, "Delete what the Redis holds")->needs(url);
  app.add_flag("--wait", arguments.wait, "Return when it has everything, and follows")->needs(url);
  auto* const status =
      app.add_flag("--status", arguments.status, "Print how far it is")->excludes(url);
  auto* const stop =
      app.add_flag("--stop", arguments.stop, "End it, once all that has changed has arrived")
          ->excludes(url)
          ->excludes(status);
  app.add_flag("--now", arguments.now, "End it at once")->needs(stop);
  try {
    std::vector<std::string> rest(words.begin() + 1, words.end());
    std::reverse(rest.begin(), rest.end());  // CLI11 takes the words in reverse order
    app.parse(rest);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : kCopyMisused;
  }
  if (arguments.url.empty() && !arguments.status && !arguments.stop) {
    fmt::print(stderr, "cloakroom-cli: copy out to where? See cloakroom-cli copy-out --help\n");
    return kCopyMisused;
  }
  auto link = Link::Open(endpoint);
  if (!link) {
    fmt::print(stderr, "cloakroom-cli: {}\n", link.error().message);
    return kCopyFailed;
  }
  return Run(*link, arguments) ? 0 : kCopyFailed;
}

}  // namespace cloakroom
