#include "redis_compat/dispatch/footprint_set.h"

#include <algorithm>

#include "redis_compat/command/cluster/shared_scripts.h"

namespace cloakroom {
namespace {

constexpr size_t kNoPosition = std::string_view::npos;

bool IsLuaLetter(char c) { return c == '_' || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z'); }

std::string_view SkipLuaSpace(std::string_view code) {
  return code.substr(std::min(code.find_first_not_of(" \t\r\n"), code.size()));
}

/// Whether what follows `before` is certainly inside a comment or a string.
bool EndsInLuaComment(std::string_view before) {
  constexpr size_t kLineMax = 200;
  before.remove_prefix(before.size() - std::min(before.size(), kLineMax));
  return before.find("--", before.find_last_of("\r\n]'\"") + 1) != kNoPosition;
}

/// Whether `code`, which follows the word `redis`, certainly calls no session command.
bool AvoidsSessions(std::string_view code, const Registry& registry) {
  if (!code.starts_with(".call") && !code.starts_with(".pcall"))
    return code.size() > 1 && code[0] == '.' && IsLuaLetter(code[1]);
  code = SkipLuaSpace(code.substr(code.find("ll") + 2));
  if (!code.starts_with('(')) return false;
  code = SkipLuaSpace(code.substr(1));
  const size_t end = code.find_first_of("'\"\\", 1);
  if (end == kNoPosition || code[end] != code[0]) return false;
  const std::string_view name[] = {code.substr(1, end - 1)};
  code = SkipLuaSpace(code.substr(end + 1));
  if (!code.starts_with(',') && !code.starts_with(')')) return false;
  const Command* const command = registry.Resolve(Args(name));
  return command == nullptr || !UsesNamespace(*command->spec);
}

/// Returns false only if every call in the script names a non-session command as a string literal.
bool MayCallSessions(std::string_view text, const Registry& registry) {
  // These are all globals of the sandbox through which a script can reach redis.call.
  for (const std::string_view global : {"redis", "server", "_G", "load", "loadstring"}) {
    for (size_t at = text.find(global); at != kNoPosition; at = text.find(global, at + 1)) {
      const std::string_view rest = text.substr(at + global.size());
      if ((at > 0 && IsLuaLetter(text[at - 1])) || (!rest.empty() && IsLuaLetter(rest[0])))
        continue;
      if (global != "_G" && AvoidsSessions(rest, registry)) continue;
      if (!EndsInLuaComment(text.substr(0, at))) return true;
    }
  }
  return false;
}

}  // namespace

bool ScriptMayUseSessions(const CommandSpec& spec, Args args, const Registry& registry,
                          const SharedScripts* scripts) {
  if ((spec.flags & kRunsScripts) == 0 || args.size() < 2) return false;
  if (!CallsByHash(spec)) return MayCallSessions(args[1], registry);
  const std::string* const text = scripts == nullptr ? nullptr : scripts->Find(args[1]);
  return text == nullptr || MayCallSessions(*text, registry);
}

Footprint FootprintOf(const CommandSpec& spec, Args args, const FootprintContext& context) {
  if (!ArityFits(spec.arity, args.size())) return {};
  if (spec.footprint != nullptr) return spec.footprint(args, context);
  if (!ScriptMayUseSessions(spec, args, context.registry, context.scripts)) return {};
  return {.kinds = Footprint::kSessions, .conflicts = Footprint::kSessions};
}

bool FootprintSet::ConflictsWith(const Footprint& next) const {
  constexpr size_t kNamesMax = 2048;
  if (names_.size() + next.names.size() > kNamesMax) return true;
  if (next.slot && next.slot == slot_) return false;
  if ((next.kinds & conflicts_) != 0 || (next.conflicts & kinds_) != 0) return true;
  return std::ranges::find_first_of(next.names, next.remote ? names_ : remote_names_) !=
         next.names.end();
}

void FootprintSet::Add(const Footprint& footprint) {
  if ((footprint.kinds | footprint.conflicts) == 0) return;
  slot_ = (kinds_ | conflicts_) == 0 || slot_ == footprint.slot ? footprint.slot : std::nullopt;
  has_delayed_effects_ |= !footprint.slot;
  kinds_ |= footprint.kinds;
  conflicts_ |= footprint.conflicts;
  for (const uint64_t name : footprint.names) {
    names_.push_back(name);
    if (footprint.remote) remote_names_.push_back(name);
  }
}

}  // namespace cloakroom
