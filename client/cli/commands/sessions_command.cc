#include "client/cli/commands/sessions_command.h"

#include <fmt/format.h>

#include <cstdio>

#include "client/cli/commands/arguments.h"
#include "client/cli/format/text_layout.h"
#include "client/cli/shell/session_tables.h"

namespace cloakroom {

int RunSessionsCommand(Conversation& server, const std::vector<std::string>& args, bool json) {
  SessionsRequest request;
  request.json = json;
  CLI::App app("Shows and ends the sessions of a user.", "cloakroom-cli [OPTIONS] sessions");
  app.set_help_flag("--help", "Print this help and exit");
  app.require_subcommand(0, 1);
  const auto add = [&](const char* name, const char* help) {
    CLI::App* const command = app.add_subcommand(name, help);
    command->add_option("NS", request.ns, "The namespace of the application")->required();
    command->add_option("USER", request.user, "The user, as given at login")->required();
    command->add_flag("--json", request.json, "Print JSON, with times in unix milliseconds");
    return command;
  };
  const CLI::App* const list = add("list", "Print the devices on which the user is logged in");
  const CLI::App* const ended = add("ended", "Print the sessions that have ended, and why");
  const CLI::Option* const handles =
      add("revoke", "Log the user out everywhere, or on some devices")
          ->add_option("--handle")
          ->description("End only this session; may be repeated")
          ->type_name("HANDLE")
          ->take_all();
  if (const auto code = ParseArguments(app, args)) return *code;
  if (app.get_subcommands().empty()) {
    fmt::print(stderr,
               "cloakroom-cli sessions: expected list, ended or revoke. See sessions --help\n");
    return 2;
  }
  request.handles = handles->results();
  const Result<std::string> text = list->parsed()    ? ShowLiveSessions(server, request)
                                   : ended->parsed() ? ShowEndedSessions(server, request)
                                                     : RevokeAndShowSessions(server, request);
  if (!text)
    fmt::print(stderr, "cloakroom-cli sessions: {}\n", PrintableText(text.error().message));
  return text && std::fputs(text->c_str(), stdout) >= 0 && std::fflush(stdout) == 0 ? 0 : 1;
}

}  // namespace cloakroom
