#include "client/cli/shell/command_help.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "client/cli/format/text_layout.h"

namespace cloakroom {
namespace {

std::string PageName(std::string name) {
  std::ranges::replace(name, '|', ' ');
  return PrintableText(absl::AsciiStrToUpper(name));
}

std::vector<std::string> SplitAt(const std::string& text, const char* separators) {
  return absl::StrSplit(text, absl::ByAnyChar(separators), absl::SkipEmpty());
}

/// Turns the `arguments` of COMMAND DOCS into the notation of Redis's manual.
std::string ArgumentSyntax(const ReplyTree& arguments, const char* separator) {
  std::vector<std::string> parts;
  for (const ReplyTree& argument : arguments.elements) {
    const auto is = [&argument](std::string_view flag) {
      return std::ranges::count(argument["flags"].elements, flag, &ReplyTree::text) > 0;
    };
    const std::string& type = argument["type"].text;
    const std::string& token = argument["token"].text;
    std::string value = argument["name"].text;
    if (type == "block" || type == "oneof")
      value = ArgumentSyntax(argument["arguments"], type == "block" ? " " : " | ");
    if (type == "oneof" && !(is("optional") && token.empty())) value = fmt::format("<{}>", value);
    std::string part = type == "pure-token" ? token
                       : token.empty()      ? value
                                            : fmt::format("{} {}", token, value);
    // If a repeatable argument already contains a repetition, append only "...". Writing the
    // argument twice would double the syntax text at each nesting level.
    if (is("multiple"))
      part += value.find("...") != value.npos
                  ? " ..."
                  : fmt::format(" [{} ...]", is("multiple_token") ? part : value);
    parts.push_back(is("optional") ? fmt::format("[{}]", part) : part);
  }
  return absl::StrJoin(parts, separator);
}

}  // namespace

CommandHelp::CommandHelp(const ReplyTree& docs) { Add(docs); }

CommandHelp::CommandHelp(const Registry& registry) {
  for (const auto& command : registry.commands()) Add(*command);
}

void CommandHelp::Add(const ReplyTree& docs) {
  for (size_t i = 0; i + 1 < docs.elements.size(); i += 2) {
    const ReplyTree& about = docs.elements[i + 1];
    pages_[PageName(docs.elements[i].text)] = {
        PrintableText(ArgumentSyntax(about["arguments"], " ")),
        PrintableText(about["summary"].text), PrintableText(about["group"].text),
        !about["subcommands"].elements.empty()};
    Add(about["subcommands"]);
  }
}

void CommandHelp::Add(const Command& command) {
  const CommandSpec& row = *command.spec;
  pages_[PageName(command.full_name)] = {std::string(row.syntax), std::string(row.summary),
                                         std::string(row.group), !row.subcommands.empty()};
  for (const auto& subcommand : command.subcommands) Add(*subcommand);
}

const CommandHelp::Pages::value_type* CommandHelp::Find(
    const std::vector<std::string>& args) const {
  if (args.empty()) return nullptr;
  auto page = pages_.find(args[0]);
  if (page != pages_.end() && page->second.has_subcommands)
    page = args.size() > 1 ? pages_.find(args[0] + ' ' + args[1]) : pages_.end();
  return page == pages_.end() ? nullptr : &*page;
}

std::string CommandHelp::Overview() const {
  std::set<std::string> groups;
  for (const auto& [name, page] : pages_) groups.insert('@' + page.group);
  return "Type a command, such as SESSION.CREATE trial ana. Quote words that contain spaces.\n\n" +
         TableText({{"  help COMMAND", "its arguments, and what it does"},
                    {"  help @GROUP", "the commands of a group"},
                    {"  sessions list|ended|revoke NS USER", "the devices of a user, as a table"},
                    {"  sessions summary NS", "when and from where users logged in"},
                    {"  users list|show|erase NS [USER]", "the user table"},
                    {"  users find NS LABEL", "search the labels of sessions"},
                    {"  users block|unblock NS USER", "keep a user from logging in"},
                    {"  Tab", "completes a word, or shows the arguments"},
                    {"  Up, Ctrl-R", "find earlier lines"},
                    {"  Ctrl-C", "drops the line, or stops waiting"},
                    {"  quit, Ctrl-D", "leave"}}) +
         "\nGroups: " + WrappedText(absl::StrJoin(groups, " "), 8);
}

Result<std::string> CommandHelp::About(const std::string& topic) const {
  if (topic.empty()) return Overview();
  const std::string wanted = PageName(topic);
  const bool is_command = pages_.contains(wanted);
  std::string text;
  for (const auto& [name, page] : pages_) {
    const std::string group = PageName(page.group);
    const bool fits =
        is_command ? name == wanted || name.starts_with(wanted + ' ')
                   : wanted == group || wanted == '@' + group || name.starts_with(wanted + '.');
    if (!fits || page.has_subcommands) continue;
    text += fmt::format("{}{}    {}", text.empty() ? "" : "\n", SyntaxOf(name),
                        WrappedText(page.summary, 4));
  }
  if (text.empty())
    return Fail(Code::kNotFound, "no command or group is called {}; help lists the groups", topic);
  return text;
}

std::string CommandHelp::SyntaxOf(const std::string& line) const {
  const auto* const found = Find(SplitAt(PageName(line), " "));
  if (found == nullptr) return "";
  const auto& [name, page] = *found;
  return name + (page.syntax.empty() ? "" : " ") + WrappedText(page.syntax, name.size() + 1);
}

std::vector<std::string> CommandHelp::Completions(const std::string& line) const {
  const size_t last = line.rfind(' ') + 1;
  const std::string typed = line.substr(last);
  std::vector<std::string> before = SplitAt(PageName(line.substr(0, last)), " ");
  std::set<std::string> args;
  if (before.empty()) args = {"clear", "exit", "help", "sessions", "users"};
  if (before.size() == 1 && before[0] == "SESSIONS") args = {"ended", "list", "revoke", "summary"};
  const bool asks_help = !before.empty() && before[0] == "HELP";
  if (asks_help) before.erase(before.begin());
  const std::string parent = before.empty() ? "" : absl::StrJoin(before, " ") + ' ';
  for (const auto& [name, page] : pages_) {
    if (name.starts_with(parent) && name.find(' ', parent.size()) == name.npos)
      args.insert(name.substr(parent.size()));
    if (asks_help && before.empty()) args.insert('@' + page.group);
  }
  // Complete option names only after a first character, because an empty argument could be any
  // value.
  if (const auto* const found = Find(before); found != nullptr && !typed.empty())
    for (const std::string& part : SplitAt(found->second.syntax, " []<>()|."))
      if (part == PageName(part)) args.insert(part);

  const bool is_lower = typed != absl::AsciiStrToUpper(typed);
  std::vector<std::string> fitting;
  for (const std::string& part : args) {
    const std::string shown = is_lower ? absl::AsciiStrToLower(part) : part;
    if (shown.starts_with(is_lower ? absl::AsciiStrToLower(typed) : typed))
      fitting.push_back(shown);
  }
  std::ranges::sort(fitting);
  return fitting;
}

}  // namespace cloakroom
