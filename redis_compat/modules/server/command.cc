// COMMAND, which describes the entries of the command table.

#include "redis_compat/modules/server/command.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <vector>

#include "redis_compat/command/command_info.h"
#include "redis_compat/command/context.h"
#include "redis_compat/command/secret_args.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/help_reply.h"
#include "store/base/text/glob.h"

namespace cloakroom {
namespace {

/// COMMAND -> the description of every command.
Result<void> All(CommandContext& ctx, Args /*args*/, Reply& reply) {
  const auto& commands = ctx.executor.registry().commands();
  static_cast<void>(reply.Array(commands.size()));
  for (const auto& command : commands) WriteCommandInfo(*command, reply);
  return {};
}

/// COMMAND COUNT -> the number of commands.
Result<void> Count(CommandContext& ctx, Args /*args*/, Reply& reply) {
  return reply.Integer(static_cast<int64_t>(ctx.executor.registry().commands().size()));
}

/// COMMAND INFO [name ...] -> the description of each command, or nil for an unknown one.
Result<void> InfoOf(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() == 2) return All(ctx, args, reply);
  static_cast<void>(reply.Array(args.size() - 2));
  for (const std::string_view name : args.From(2)) {
    const Command* command = FindByFullName(ctx.executor.registry(), name);
    if (command != nullptr)
      WriteCommandInfo(*command, reply);
    else
      static_cast<void>(reply.Null());
  }
  return {};
}

/// COMMAND DOCS [name ...] -> a map with the documentation of each known command.
Result<void> Docs(CommandContext& ctx, Args args, Reply& reply) {
  const Registry& registry = ctx.executor.registry();
  std::vector<const Command*> commands;
  if (args.size() == 2)
    for (const auto& command : registry.commands()) commands.push_back(command.get());
  for (const std::string_view name : args.From(2))
    if (const Command* command = FindByFullName(registry, name)) commands.push_back(command);
  static_cast<void>(reply.Map(commands.size()));
  for (const Command* command : commands) {
    static_cast<void>(reply.Bulk(command->full_name));
    WriteCommandDocs(*command, reply);
  }
  return {};
}

enum class Filter { kNone, kModule, kCategory, kPattern };

bool Matches(const Command& command, Filter filter, std::string_view arg, const Glob& pattern) {
  switch (filter) {
    case Filter::kNone:
      return true;
    case Filter::kModule:
      return false;  // Cloakroom has no loadable modules
    case Filter::kPattern:
      return pattern.Matches(command.full_name);
    case Filter::kCategory:
      break;
  }
  const std::vector<std::string_view> categories = CategoriesOf(command);
  return std::any_of(categories.begin(), categories.end(),
                     [arg](std::string_view category) { return EqualsIgnoreCase(category, arg); });
}

/// COMMAND LIST [FILTERBY MODULE name | ACLCAT category | PATTERN glob] -> names, including those
/// of subcommands.
Result<void> List(CommandContext& ctx, Args args, Reply& reply) {
  Filter filter = Filter::kNone;
  if (args.size() == 5 && args.Is(2, "FILTERBY") && args.Is(3, "MODULE"))
    filter = Filter::kModule;
  else if (args.size() == 5 && args.Is(2, "FILTERBY") && args.Is(3, "ACLCAT"))
    filter = Filter::kCategory;
  else if (args.size() == 5 && args.Is(2, "FILTERBY") && args.Is(3, "PATTERN"))
    filter = Filter::kPattern;
  else if (args.size() != 2)
    return Fail(Code::kInvalid, "syntax error");
  const std::string_view arg = filter == Filter::kNone ? std::string_view() : args[4];
  TRY(const Glob pattern, Glob::Parse(absl::AsciiStrToLower({arg.data(), arg.size()})));
  const size_t place = reply.DeferArray();
  size_t count = 0;
  const auto add = [&](const Command& command) {
    if (!Matches(command, filter, arg, pattern)) return;
    static_cast<void>(reply.Bulk(command.full_name));
    ++count;
  };
  for (const auto& command : ctx.executor.registry().commands()) {
    add(*command);
    for (const auto& sub : command->subcommands) add(*sub);
  }
  reply.SettleArray(place, count);
  return {};
}

Result<void> Help(CommandContext& /*ctx*/, Args /*args*/, Reply& reply) {
  return ReplyHelp(
      reply, "COMMAND",
      {{"(no subcommand)", "Describes every command."},
       {"COUNT", "How many commands there are."},
       {"DOCS [<command-name> [...]]", "What commands do and which arguments they take."},
       {"GETKEYS <full-command>", "The keys in a command."},
       {"GETKEYSANDFLAGS <full-command>", "The keys in a command and how it uses them."},
       {"INFO [<command-name> [...]]", "Describes those commands, or all."},
       {"LIST [FILTERBY (MODULE <name>|ACLCAT <category>|PATTERN <pattern>)]",
        "The names of commands."}});
}

/// Redacts the arguments of the command in GETKEYS. That command may be renamed or misspelled, so
/// its name does not show whether they are secret.
void RedactAskedAbout(std::span<std::string> args) {
  for (size_t i = 2; i < args.size(); ++i)
    if (i > 2 || args[i].size() >= kTokenBytesMin) args[i] = kRedacted;
}

constexpr CommandSpec CommandRow(std::string_view name, int arity, std::string_view since,
                                 std::string_view summary, std::string_view syntax, Handler handler,
                                 std::string_view tips = {}) {
  return {.name = name,
          .arity = arity,
          .flags = kAnytime,
          .keys = {},
          .categories = "connection",
          .group = "server",
          .since = since,
          .summary = summary,
          .syntax = syntax,
          .handler = handler,
          .tips = tips};
}

constexpr CommandSpec KeysRow(std::string_view name, std::string_view since,
                              std::string_view summary, Handler handler) {
  CommandSpec row = CommandRow(name, -4, since, summary, "command [arg ...]", handler);
  row.redact = RedactAskedAbout;
  return row;
}

constexpr CommandSpec kCommandCommands[] = {
    CommandRow("count", 2, "2.8.13", "Counts the commands", "", Count),
    CommandRow("docs", -2, "7.0.0", "Describes commands and their arguments", "[command-name ...]",
               Docs, kTipUnordered),
    KeysRow("getkeys", "2.8.13", "Finds the keys in a command", CommandGetKeys),
    KeysRow("getkeysandflags", "7.0.0", "Finds the keys in a command and how it uses them",
            CommandGetKeysAndFlags),
    CommandRow("info", -2, "2.8.13", "Describes commands", "[command-name ...]", InfoOf,
               kTipUnordered),
    CommandRow("list", -2, "7.0.0", "Lists the names of commands",
               "[FILTERBY <MODULE module-name | ACLCAT category | PATTERN pattern>]", List,
               kTipUnordered),
    CommandRow("help", 2, "5.0.0", "Lists the subcommands", "", Help),
};

}  // namespace

const Command* FindByFullName(const Registry& registry, std::string_view name) {
  const size_t bar = name.find('|');
  const Command* command = registry.Find(name.substr(0, bar));
  if (command == nullptr || bar == std::string_view::npos) return command;
  for (const auto& sub : command->subcommands)
    if (EqualsIgnoreCase(sub->spec->name, name.substr(bar + 1))) return sub.get();
  return nullptr;
}

void RegisterCommand(Registry& registry) {
  static const CommandSpec kCommand[] = {[] {
    CommandSpec row =
        CommandRow("command", -1, "2.8.13", "Describes every command", "", All, kTipUnordered);
    row.subcommands = kCommandCommands;
    return row;
  }()};
  registry.Add(kCommand);
}

}  // namespace cloakroom
