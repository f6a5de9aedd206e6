// COMMAND GETKEYS and GETKEYSANDFLAGS.

#include <algorithm>
#include <vector>

#include "redis_compat/command/command_info.h"
#include "redis_compat/command/context.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/server/command.h"

namespace cloakroom {
namespace {

struct Target {
  const Command* command;
  Args args;
  std::vector<size_t> keys;
};

/// Whether the command has keys. Sharded channels have a slot, but are not keys.
bool HasKeys(const Command& command) {
  const std::vector<KeySpec> specs = KeySpecsOf(command);
  return command.spec->find_keys != nullptr ||
         std::any_of(specs.begin(), specs.end(),
                     [](const KeySpec& spec) { return spec.flags != "not_key"; });
}

/// The command that begins at argument 2, with the positions of its keys.
Result<Target> ReadTarget(const CommandContext& ctx, Args args) {
  Target target{nullptr, Args(args.From(2)), {}};
  target.command = ctx.executor.registry().Resolve(target.args);
  if (target.command == nullptr) return Fail(Code::kInvalid, "Invalid command specified");
  const CommandSpec& spec = *target.command->spec;
  if (!HasKeys(*target.command)) return Fail(Code::kInvalid, "The command has no key arguments");
  if (!ArityFits(spec.arity, target.args.size()))
    return Fail(Code::kInvalid, "Invalid number of arguments specified for command");
  const bool valid = FindKeys(spec, target.args, target.keys);
  // Report the keys even if the last argument group is incomplete, such as a key without its value.
  if (!valid && ((spec.flags & kMovableKeys) != 0 || target.keys.empty()))
    return Fail(Code::kInvalid, "Invalid arguments specified for command");
  return target;
}

}  // namespace

/// COMMAND GETKEYS command [arg ...] -> the command's keys.
Result<void> CommandGetKeys(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Target target, ReadTarget(ctx, args));
  static_cast<void>(reply.Array(target.keys.size()));
  for (const size_t i : target.keys) static_cast<void>(reply.Bulk(target.args[i]));
  return {};
}

/// COMMAND GETKEYSANDFLAGS command [arg ...] -> pairs of a key and how it is used.
Result<void> CommandGetKeysAndFlags(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Target target, ReadTarget(ctx, args));
  static_cast<void>(reply.Array(target.keys.size()));
  for (const size_t i : target.keys) {
    static_cast<void>(reply.Array(2));
    static_cast<void>(reply.Bulk(target.args[i]));
    std::vector<std::string_view> flags;
    ForEachName(KeyUseOf(*target.command, target.args, i),
                [&](std::string_view flag) { flags.push_back(flag); });
    static_cast<void>(reply.Set(flags.size()));
    for (const std::string_view flag : flags) static_cast<void>(reply.Simple(flag));
  }
  return {};
}

}  // namespace cloakroom
