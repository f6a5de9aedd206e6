#include "client/cli/commands/arguments.h"

#include <absl/strings/str_replace.h>
#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <string_view>

#include "client/cli/format/text_layout.h"

namespace cloakroom {
namespace {

// CLI11 exposes an option's validators only through its type name, such as "TEXT:{yes,no}" or
// "INT:INT in [1 - 512]".
std::string TypePart(const CLI::Option& option, std::string_view open, char close) {
  const std::string type = option.get_type_name();
  const size_t at = type.find(open);
  if (at == type.npos) return "";
  const std::string rest = type.substr(at + open.size());
  return rest.substr(0, rest.find(close));
}

std::string ValueName(const CLI::Option& option) {
  // Names such as "HOST:PORT" are set as option text, because CLI11 2.4 throws if an argument name
  // contains a colon.
  if (!option.get_option_text().empty()) return option.get_option_text();
  const std::string choices = TypePart(option, "{", '}');
  if (!choices.empty()) return absl::StrReplaceAll(choices, {{",", "|"}});
  if (option.get_positional()) return option.get_name(true);
  const std::string type = option.get_type_name().substr(0, option.get_type_name().find(':'));
  if (type == "INT" || type == "UINT" || type == "FLOAT") return "NUMBER";
  return type == "TEXT" ? "VALUE" : type;
}

std::string OptionHead(const CLI::Option& option) {
  if (option.get_positional()) return ValueName(option);
  std::vector<std::string> names;
  for (const std::string& name : option.get_snames()) names.push_back('-' + name);
  for (const std::string& name : option.get_lnames()) names.push_back("--" + name);
  return CLI::detail::join(names, ", ") +
         (option.get_items_expected_max() > 0 ? ' ' + ValueName(option) : "");
}

std::string OtherOptions(const char* relation, const std::set<CLI::Option*>& options) {
  std::set<std::string> names;
  for (const CLI::Option* const option : options) names.insert(option->get_name());
  return names.empty() ? "" : relation + CLI::detail::join(names, ", ");
}

std::string OptionText(const CLI::Option& option) {
  std::string text = option.get_description();
  if (const std::string range = TypePart(option, " in [", ']'); !range.empty())
    text += "; " + absl::StrReplaceAll(range, {{" - ", " to "}});
  if (option.get_items_expected_max() > 0 && !option.get_default_str().empty())
    text += "; default: " + option.get_default_str();
  return text + OtherOptions("; only with ", option.get_needs()) +
         OtherOptions("; not with ", option.get_excludes());
}

std::string HelpEntry(const std::string& head, const std::string& text) {
  constexpr size_t kTextColumn = 24;
  std::string line = fmt::format("  {:<{}}  ", head, kTextColumn - 4);
  if (line.size() > kTextColumn) line = fmt::format("  {}\n{:{}}", head, "", kTextColumn);
  return line + WrappedText(text, kTextColumn);
}

std::string PlainHelp(const CLI::App* app, const std::string& name, CLI::AppFormatMode /*mode*/) {
  std::string usage = name;
  std::string lists;
  const auto add_list = [&lists](const std::string& title, const std::string& entries) {
    if (!entries.empty()) lists += fmt::format("\n{}:\n{}", title, entries);
  };
  std::string commands;
  for (const CLI::App* const command : app->get_subcommands({})) {
    const std::string about = command->get_description();
    commands += HelpEntry(command->get_name(), about.substr(0, about.find('\n')));
  }
  if (!commands.empty()) usage += " COMMAND ...";
  add_list("Commands, each with its own --help", commands);
  std::string arguments;
  for (const CLI::Option* const option : app->get_options()) {
    if (!option->get_positional()) continue;
    const std::string label = ValueName(*option) + (option->get_expected_max() > 1 ? " ..." : "");
    usage += option->get_required() ? ' ' + label : fmt::format(" [{}]", label);
    arguments += HelpEntry(OptionHead(*option), OptionText(*option));
  }
  add_list("Arguments", arguments);
  for (const std::string& group : app->get_groups()) {
    std::string options;
    for (const CLI::Option* const option : app->get_options())
      if (!option->get_positional() && !group.empty() && option->get_group() == group)
        options += HelpEntry(OptionHead(*option), OptionText(*option));
    // The capitalization of the default group's name differs between CLI11 versions.
    add_list(group == "OPTIONS" ? "Options" : group, options);
  }
  const std::string footer = app->get_footer();
  return fmt::format("Usage: {}\n\n{}\n{}{}", usage, app->get_description(), lists,
                     footer.empty() ? "" : '\n' + footer + '\n');
}

/// The option that `arg` is if its value may hold a password, as --pass for "--pass=x". Or "".
std::string_view SecretOptionIn(std::string_view arg) {
  for (const std::string_view name : {"--pass", "--url"})
    if (arg.substr(0, arg.find('=')) == name) return name;
  return arg.starts_with("-a") ? "-a" : arg.starts_with("-u") ? "-u" : "";
}

/// An option that seems to have taken the next option as its value.
struct MissingValue {
  std::string option;
  std::string next;           // only its name
  bool is_dangerous = false;  // whether running the command could do harm or show a password
};

std::vector<MissingValue> FindMissingValues(const CLI::App& app) {
  std::vector<MissingValue> found;
  for (const CLI::Option* const option : app.get_options()) {
    if (option->get_positional()) continue;
    const std::string name = option->get_name(/*positional=*/false, /*all_options=*/true);
    for (const std::string& value : option->results()) {
      const std::string_view secret = option->check_lname("pass") ? "" : SecretOptionIn(value);
      const std::string next = value.substr(0, value.find('='));
      // Before the command, only an account's name may begin like such an option.
      const bool is_account = option->check_lname("user") && value != secret;
      const bool shows_password =
          (secret == next && next != value) || (app.get_prefix_command() && !is_account);
      if (!secret.empty())
        found.push_back({name, std::string(secret), shows_password});
      else if (value.starts_with('-') && app.get_option_no_throw(next) != nullptr)
        found.push_back({name, next, next == "--dry-run"});
    }
  }
  for (const CLI::App* const command : app.get_subcommands())
    std::ranges::move(FindMissingValues(*command), std::back_inserter(found));
  return found;
}

}  // namespace

void UsePlainHelp(CLI::App& app) {
  app.formatter_fn(PlainHelp);
  for (CLI::App* const command : app.get_subcommands({})) UsePlainHelp(*command);
}

void RefuseOption(CLI::App& app, const std::string& name, const std::string& successor) {
  const auto refuse = [name, successor](const CLI::results_t& /*values*/) -> bool {
    throw CLI::ValidationError(fmt::format("{} was removed: use {}", name, successor));
  };
  app.add_option(name, refuse, "")->expected(0, 1)->take_last()->group("");
}

void ReportMissingValues(const CLI::App& app) {
  for (const MissingValue& each : FindMissingValues(app))
    fmt::print(stderr,
               "cloakroom-cli: {} needs a value, but is followed by the option {}. Is a variable "
               "empty?\n",
               each.option, each.next);
}

void ThrowIfDangerous(const CLI::App& app) {
  if (std::ranges::any_of(FindMissingValues(app), &MissingValue::is_dangerous))
    throw CLI::ArgumentMismatch("An option has no value");
}

int ReportParseError(const CLI::App& app, const CLI::ParseError& error) {
  if (error.get_exit_code() == 0) return app.exit(error);
  // CLI11's message repeats the arguments that it refuses, which may have a password.
  const auto is_secret = [](const std::string& arg) { return !SecretOptionIn(arg).empty(); };
  const std::string_view message = error.what();
  const bool has_login = message.find('@', message.find("://")) != message.npos &&
                         message.find("password@]") == message.npos;  // as in a URL's syntax
  if (!FindMissingValues(app).empty())
    ReportMissingValues(app);
  else if (has_login)
    fmt::print(stderr, "cloakroom-cli: An address is not expected there. Is a variable empty?\n");
  else if (!app.get_prefix_command() &&
           std::ranges::any_of(app.remaining(/*recurse=*/true), is_secret))
    fmt::print(stderr,
               "cloakroom-cli: Put the options of the connection before the command, and -- before "
               "an argument that begins with a dash\n");
  else
    app.exit(error);
  return 2;
}

std::optional<int> ParseArguments(CLI::App& app, const std::vector<std::string>& args) {
  UsePlainHelp(app);
  try {
    // CLI11 expects the arguments in reverse order.
    app.parse(std::vector<std::string>(args.rbegin(), args.rend() - 1));
    ThrowIfDangerous(app);
  } catch (const CLI::ParseError& error) {
    return ReportParseError(app, error);
  }
  return std::nullopt;
}

}  // namespace cloakroom
