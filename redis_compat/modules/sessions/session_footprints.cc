// The footprints of the session commands whose effects can reach beyond their own slot.

#include "redis_compat/modules/sessions/session_modules.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

bool MayHaveCap(const FootprintContext& context, std::string_view ns) {
  const SessionSpace* const sessions = context.sessions;
  return sessions == nullptr || sessions->PolicyOf(sessions->FindNamespace(ns)).max != 0;
}

/// A login of `user`. With `any_token`, it may count, end or move sessions in any slot.
Footprint LoginFootprint(std::string_view user, bool any_token) {
  Footprint footprint{.kinds = Footprint::kLogins, .remote = any_token};
  if (any_token) footprint.conflicts = Footprint::kTokens | Footprint::kLists;
  if (!user.empty()) footprint.AddName(user);
  return footprint;
}

}  // namespace

Footprint SessionCreateFootprint(Args args, const FootprintContext& context) {
  if (!IsScattered(context.settings, args[1])) return LoginFootprint(args[2], false);
  const Result<SessionOptions> options = ParseSessionOptions(args, 3, kCreateOptions);
  return LoginFootprint(args[2],
                        (options && options->has(kOptMax)) || MayHaveCap(context, args[1]));
}

Footprint SessionPutFootprint(Args args, const FootprintContext& context) {
  const std::string_view ns = args[1];
  const std::string_view user = args[3];
  const bool is_stray = !user.empty() && SlotOf(args[2]) != SlotOf(user);
  const bool is_scattered = is_stray || (!user.empty() && IsScattered(context.settings, ns));
  Footprint footprint = LoginFootprint(user, is_scattered && MayHaveCap(context, ns));
  footprint.AddName(args[2]);
  if (is_stray) {
    footprint.conflicts |= Footprint::kLists;
    footprint.remote = true;
    footprint.scatters = ns;
  }
  return footprint;
}

Footprint SessionRotateFootprint(Args args, const FootprintContext& /*context*/) {
  const Result<SessionOptions> options = ParseSessionOptions(args, 2, kRotateOptions);
  if (!options) return {};
  if (!options->has(kOptUser)) {
    const bool moves = options->has(kOptTo) && SlotOf(options->token) != SlotOf(args[1]);
    if (!moves && !options->has(kOptMax)) return {.kinds = Footprint::kTokens};
    return {.kinds = Footprint::kTokens, .conflicts = Footprint::kSessions};
  }
  Footprint footprint = LoginFootprint(options->user, true);
  footprint.AddName(args[1]);
  if (options->has(kOptTo)) {
    footprint.AddName(options->token);
    if (SlotOf(options->token) != SlotOf(options->user)) footprint.scatters = options->ns;
  }
  return footprint;
}

// An old id ends its session wherever ROTATE TO has taken it. Two logouts commute, except for which
// of them counts such a session. So those of server-made tokens may overlap.
Footprint SessionDestroyFootprint(Args args, const FootprintContext& context) {
  Footprint footprint{.kinds = Footprint::kLogouts, .conflicts = Footprint::kSessions};
  if (DestroyedEnd(args) == 2 && args[1].size() == kTokenChars &&
      !IsScattered(context.settings, ""))
    footprint.conflicts ^= Footprint::kLogouts;
  return footprint;
}

}  // namespace cloakroom
