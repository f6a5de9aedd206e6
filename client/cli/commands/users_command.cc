#include "client/cli/commands/users_command.h"

#include <fmt/format.h>
#include <unistd.h>

#include "client/cli/commands/arguments.h"
#include "client/cli/commands/dialog.h"
#include "client/cli/incident/typed_time.h"
#include "client/cli/incident/user_blocks.h"
#include "client/cli/shell/user_tables.h"

namespace cloakroom {
namespace {

void AddBlockCommands(CLI::App& app, incident::BlockRequest& request, Dialog& dialog) {
  const auto add = [&](const char* name, const char* help) {
    CLI::App* const command = app.add_subcommand(name, help);
    command->add_option("NS", request.ns, "The namespace of the application")->required();
    command->add_flag("--json", request.json, "Print JSON");
    dialog.AddRetryOption(*command);
    return command;
  };
  CLI::App* const block = add("block", "End a user's sessions, and refuse further logins");
  for (CLI::App* const command : {block, add("unblock", "Let a blocked user log in again")}) {
    command->add_option("USER", request.name, "The id, email, username or label")->required();
    command->add_flag("--id", request.is_id, "USER is an id: do not look it up");
  }
  block->footer(
      "Without --id, it fails if USER has no session, history, block or record in NS.\n"
      "Sessions that act as the user remain. `sessions revoke --acting-as` ends them.");
  add("blocked", "Print the blocked users of a namespace");
  const auto parse_span = [&request](const std::string& text) {
    const Result<TimeMs> span = incident::ParseTypedSpan(text);
    if (!span)
      throw CLI::ValidationError("--for", fmt::format("'{}' {}", text, span.error().message));
    request.span_ms = *span;
  };
  block
      ->add_option_function<std::string>(
          "--for", parse_span, "How long, such as 30min, 2h or 7d; default: until it is lifted")
      ->type_name("DURATION");
  block->add_option("--reason", request.reason, "Why; the user does not see it")->type_name("TEXT");
}

Result<std::string> RunBlockCommand(Conversation& server, const std::string& name,
                                    const incident::BlockRequest& request, Dialog& dialog) {
  TRY(incident::Retrier retrier, dialog.MakeRetrier(server));
  UserNames names(server, request.ns, [&](const std::string& message) { dialog.Warn(message); });
  if (name == "blocked") return ListBlocks(retrier, names, request);
  return name == "block" ? BlockUser(retrier, names, request)
                         : UnblockUser(retrier, names, request);
}

}  // namespace

int RunUsersCommand(Conversation& server, const std::vector<std::string>& args, bool json) {
  Dialog dialog("users");
  UsersRequest request;
  incident::BlockRequest block;
  request.json = block.json = json;
  bool is_confirmed = isatty(STDIN_FILENO) == 0;
  CLI::App app("Lists, finds, shows, erases and blocks users.", "cloakroom-cli [OPTIONS] users");
  app.set_help_flag("--help", "Print this help and exit");
  app.require_subcommand(0, 1);
  CLI::App* const list =
      app.add_subcommand("list", "Print the users of a namespace, or search them");
  CLI::App* const find =
      app.add_subcommand("find", "Search the labels of sessions and of the history");
  CLI::App* const show = app.add_subcommand("show", "Print the fields of a user");
  CLI::App* const erase =
      app.add_subcommand("erase", "Remove a user's record, sessions, history and friendships");
  for (CLI::App* const command : {list, find, show, erase}) {
    command->add_option("NS", request.ns, "The namespace of the application")->required();
    command->add_flag("--json", request.json, "Print JSON");
  }
  find->add_option("LABEL", request.search, "A part of the label, in any case")->required();
  list->add_option("--search", request.search,
                   "Only users with this text in a column, ignoring case; for labels, see `find`")
      ->type_name("TEXT");
  list->add_option("--fields", request.fields, "The columns; default: email,username,name")
      ->type_name("NAME,...")
      ->delimiter(',')
      ->allow_extra_args(false);
  list->add_option("--limit", request.limit, "Stop after this many users")
      ->check(CLI::Range(1, INT32_MAX));
  show->add_option("USER", request.id, "The id, email, username or label")->required();
  show->add_flag("--reveal", request.reveals, "Also print fields that look like secrets");
  erase->add_option("ID", request.id, "The user's id")->required();
  erase->add_flag("--yes", is_confirmed, "Do not ask for confirmation");
  AddBlockCommands(app, block, dialog);
  if (const auto code = ParseArguments(app, args)) return *code;
  if (app.get_subcommands().empty())
    return dialog.Misused(
        "expected list, find, show, erase, block, unblock or blocked. See users --help");
  if (list->parsed()) return dialog.Finish(ListUserRows(server, request));
  const auto warn = [&dialog](const std::string& message) { dialog.Warn(message); };
  if (find->parsed()) return dialog.Finish(FindLabelledUsers(server, request, warn));
  if (show->parsed()) return dialog.Finish(ShowUserRow(server, request));
  if (!erase->parsed())
    return dialog.Finish(
        RunBlockCommand(server, app.get_subcommands().front()->get_name(), block, dialog));
  if (!is_confirmed && !dialog.Confirms(fmt::format(
                           "Erase user {} of {} with all sessions, history and friendships?",
                           request.id, request.ns)))
    return dialog.Finish(Fail(Code::kInvalid, "nothing was erased"));
  return dialog.Finish(EraseUserData(server, request));
}

}  // namespace cloakroom
