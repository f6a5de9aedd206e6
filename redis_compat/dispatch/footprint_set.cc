#include "redis_compat/dispatch/footprint_set.h"

#include <algorithm>

#include "redis_compat/command/shared_scripts.h"

namespace cloakroom {

bool NamesSessions(std::string_view text) {
  constexpr std::string_view kFamily = "SESSION";
  for (size_t dot = text.find('.', kFamily.size()); dot != std::string_view::npos;
       dot = text.find('.', dot + 1))
    if (EqualsIgnoreCase(text.substr(dot - kFamily.size(), kFamily.size()), kFamily)) return true;
  return false;
}

Footprint FootprintOf(const CommandSpec& spec, Args words, const FootprintContext& context) {
  if (!ArityFits(spec.arity, words.size())) return {};
  if (spec.footprint != nullptr) return spec.footprint(words, context);
  if ((spec.flags & kRunsScripts) == 0) return {};
  bool uses_sessions = std::ranges::any_of(words.words(), NamesSessions);
  if (!uses_sessions && CallsByHash(spec)) {
    const std::string* const text =
        context.scripts == nullptr ? nullptr : context.scripts->Find(words[1]);
    uses_sessions = text == nullptr || NamesSessions(*text);
  }
  if (!uses_sessions) return {};
  return {.kinds = Footprint::kSessions, .conflicts = Footprint::kSessions};
}

bool FootprintSet::ConflictsWith(const Footprint& next) const {
  constexpr size_t kNamesMax = 2048;
  if ((next.kinds & conflicts_) != 0 || (next.conflicts & kinds_) != 0) return true;
  if (names_.size() + next.names.size() > kNamesMax) return true;
  return std::ranges::find_first_of(next.names, next.remote ? names_ : remote_names_) !=
         next.names.end();
}

void FootprintSet::Add(const Footprint& footprint) {
  kinds_ |= footprint.kinds;
  conflicts_ |= footprint.conflicts;
  for (const uint64_t name : footprint.names) {
    names_.push_back(name);
    if (footprint.remote) remote_names_.push_back(name);
  }
}

}  // namespace cloakroom
