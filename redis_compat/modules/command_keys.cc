// COMMAND GETKEYS and GETKEYSANDFLAGS.

#include <algorithm>
#include <vector>

#include "redis_compat/command/context.h"
#include "redis_compat/command/dispatcher.h"
#include "redis_compat/modules/command.h"
#include "redis_compat/modules/command_facts.h"

namespace cloakroom {
namespace {

struct Target {
  const Command* command;
  Args words;
  std::vector<size_t> keys;
};

bool ArityFits(int arity, size_t words) {
  return arity >= 0 ? words == static_cast<size_t>(arity) : words >= static_cast<size_t>(-arity);
}

/// Whether the command has keys. Sharded channels have a slot, but are no keys.
bool HasKeys(const Command& command) {
  const std::vector<KeySpec> specs = KeySpecsOf(command);
  return command.spec->find_keys != nullptr ||
         std::any_of(specs.begin(), specs.end(),
                     [](const KeySpec& spec) { return spec.flags != "not_key"; });
}

/// The command that begins at word 2, with the positions of its keys.
Result<Target> ReadTarget(const CommandContext& ctx, Args args) {
  Target target{nullptr, Args(args.From(2)), {}};
  target.command = ctx.dispatcher.registry().Resolve(target.words);
  if (target.command == nullptr) return Fail(Code::kInvalid, "Invalid command specified");
  const CommandSpec& spec = *target.command->spec;
  if (!HasKeys(*target.command)) return Fail(Code::kInvalid, "The command has no key arguments");
  if (!ArityFits(spec.arity, target.words.size()))
    return Fail(Code::kInvalid, "Invalid number of arguments specified for command");
  const bool valid = FindKeys(spec, target.words, target.keys);
  // Keys count even if the words end within a group, such as a key without its value.
  if (!valid && (spec.find_keys != nullptr || target.keys.empty()))
    return Fail(Code::kInvalid, "Invalid arguments specified for command");
  return target;
}

/// How the command uses the key at word `i`.
std::string_view UseOf(const Target& target, size_t i) {
  const auto has_word = [&target](size_t from, std::string_view wanted) {
    const auto words = target.words.From(std::min(from, target.words.size()));
    return std::any_of(words.begin(), words.end(),
                       [wanted](std::string_view word) { return EqualsIgnoreCase(word, wanted); });
  };
  const std::string_view name = target.command->spec->name;
  if (name == "set") return has_word(3, "GET") ? "RW access update" : "OW update";
  if (name == "bitfield")
    return has_word(2, "SET") || has_word(2, "INCRBY") ? "RW access update" : "RO access";
  std::string_view use;
  for (const KeySpec& spec : KeySpecsOf(*target.command))
    if (i >= static_cast<size_t>(spec.begin)) use = spec.flags;
  return use;
}

}  // namespace

/// COMMAND GETKEYS command [arg ...] -> its keys.
Result<void> CommandGetKeys(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Target target, ReadTarget(ctx, args));
  static_cast<void>(reply.Array(target.keys.size()));
  for (const size_t i : target.keys) static_cast<void>(reply.Bulk(target.words[i]));
  return {};
}

/// COMMAND GETKEYSANDFLAGS command [arg ...] -> pairs of a key and how it is used.
Result<void> CommandGetKeysAndFlags(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Target target, ReadTarget(ctx, args));
  static_cast<void>(reply.Array(target.keys.size()));
  for (const size_t i : target.keys) {
    static_cast<void>(reply.Array(2));
    static_cast<void>(reply.Bulk(target.words[i]));
    std::vector<std::string_view> flags;
    ForEachWord(UseOf(target, i), [&](std::string_view flag) { flags.push_back(flag); });
    static_cast<void>(reply.Set(flags.size()));
    for (const std::string_view flag : flags) static_cast<void>(reply.Simple(flag));
  }
  return {};
}

}  // namespace cloakroom
