#include "client/cli/commands/users_command.h"

#include <fmt/format.h>
#include <unistd.h>
#include <cstdio>
#include <iostream>
#include "client/cli/commands/arguments.h"
#include "client/cli/format/text_layout.h"
#include "client/cli/shell/user_tables.h"

namespace cloakroom {
namespace {

bool ConfirmsErase(const UsersRequest& request) {
  fmt::print(stderr, "Erase user {} of {} with all sessions, history and friendships? [y/N] ",
             PrintableText(request.id), PrintableText(request.ns));
  std::string answer;
  std::getline(std::cin, answer);
  std::cin.clear();
  return answer == "y" || answer == "Y" || answer == "yes";
}

}  // namespace

int RunUsersCommand(Conversation& server, const std::vector<std::string>& args, bool json) {
  UsersRequest request;
  request.json = json;
  bool is_confirmed = isatty(STDIN_FILENO) == 0;
  CLI::App app("Lists, shows and erases users.", "cloakroom-cli [OPTIONS] users");
  app.set_help_flag("--help", "Print this help and exit");
  app.require_subcommand(0, 1);
  CLI::App* const list =
      app.add_subcommand("list", "Print the users of a namespace, or search them");
  CLI::App* const show = app.add_subcommand("show", "Print the fields of a user");
  CLI::App* const erase =
      app.add_subcommand("erase", "Remove a user's record, sessions, history and friendships");
  for (CLI::App* const command : {list, show, erase}) {
    command->add_option("NS", request.ns, "The namespace of the application")->required();
    command->add_flag("--json", request.json, "Print JSON");
  }
  list->add_option("--search", request.search,
                   "Only users with this text in a column, ignoring case")
      ->type_name("TEXT");
  list->add_option("--fields", request.fields, "The columns; default: email,username,name")
      ->type_name("NAME,...")
      ->delimiter(',')
      ->allow_extra_args(false);
  list->add_option("--limit", request.limit, "Stop after this many users")
      ->check(CLI::Range(1, INT32_MAX));
  show->add_option("USER", request.id, "The id, email or username")->required();
  show->add_flag("--reveal", request.reveals, "Also print fields that look like secrets");
  erase->add_option("ID", request.id, "The user's id")->required();
  erase->add_flag("--yes", is_confirmed, "Do not ask for confirmation");
  if (const auto code = ParseArguments(app, args)) return *code;
  if (app.get_subcommands().empty()) {
    fmt::print(stderr, "cloakroom-cli users: expected list, show or erase. See users --help\n");
    return 2;
  }
  Result<std::string> text = Fail(Code::kInvalid, "nothing was erased");
  if (list->parsed())
    text = ListUserRows(server, request);
  else if (show->parsed())
    text = ShowUserRow(server, request);
  else if (is_confirmed || ConfirmsErase(request))
    text = EraseUserData(server, request);
  if (!text) fmt::print(stderr, "cloakroom-cli users: {}\n", PrintableText(text.error().message));
  return text && std::fputs(text->c_str(), stdout) >= 0 && std::fflush(stdout) == 0 ? 0 : 1;
}

}  // namespace cloakroom
