// The footprints of the session commands whose effects can reach beyond their own slot.

#include "redis_compat/modules/sessions/session_modules.h"
#include "store/cluster/logins/scattered_namespaces.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

bool MayHaveCap(const FootprintContext& context, std::string_view ns) {
  const SessionSpace* const sessions = context.sessions;
  return sessions == nullptr || sessions->PolicyOf(sessions->FindNamespace(ns)).max != 0;
}

/// Returns the footprint of a login by `user`. With `any_token`, the login may count, end or move
/// sessions in any slot.
Footprint LoginFootprint(std::string_view user, bool any_token) {
  Footprint footprint{.kinds = Footprint::kLogins, .remote = any_token};
  if (any_token) footprint.conflicts = Footprint::kTokens | Footprint::kLists;
  if (!user.empty()) footprint.AddName(user);
  return footprint;
}

/// Returns the footprint of a command that begins with `ns id` and may assign that session to
/// `user`.
Footprint IdFootprint(Args args, std::string_view user, const FootprintContext& context) {
  const std::string_view ns = args[1];
  const bool is_remote = !user.empty() && SlotOf(args[2]) != SlotOf(user);
  const bool is_scattered = is_remote || (!user.empty() && IsScattered(context.settings, ns));
  Footprint footprint = LoginFootprint(user, is_scattered && MayHaveCap(context, ns));
  // Without a user argument, the command may affect any user's session.
  if (user.empty()) footprint.kinds |= Footprint::kTokens;
  footprint.AddName(args[2]);
  footprint.conflicts |= TokenFootprint(context, ns).conflicts;
  if (is_remote) {
    footprint.remote = true;
    footprint.scatters = ns;
  }
  return footprint;
}

}  // namespace

// Reusing an old token may end its session in another slot. In a scattered namespace, commands on a
// user's session list may also reach any token's slot, and this node may not yet know that the
// namespace is scattered.
Footprint TokenFootprint(const FootprintContext& context, std::string_view ns) {
  return {.kinds = Footprint::kTokens,
          .conflicts =
              MayRevokeOnReuse(context.settings, ns) ? Footprint::kSessions : Footprint::kLists};
}

Footprint SessionCreateFootprint(Args args, const FootprintContext& context) {
  if (!IsScattered(context.settings, args[1])) return LoginFootprint(args[2], false);
  const auto options = opt::SessionCreate::Parse(args);
  return LoginFootprint(args[2], (options && options->cap) || MayHaveCap(context, args[1]));
}

Footprint SessionPutFootprint(Args args, const FootprintContext& context) {
  return IdFootprint(args, args[3], context);
}

Footprint SessionLoadFootprint(Args args, const FootprintContext& context) {
  return TokenFootprint(context, args[1]);
}

Footprint SessionSaveFootprint(Args args, const FootprintContext& context) {
  const auto options = opt::SessionSave::Parse(args);
  if (!options) return {};
  Footprint footprint = IdFootprint(args, options->user.value_or(""), context);
  footprint.kinds |= Footprint::kTokens;  // SESSION.SAVE may log out any user
  return footprint;
}

Footprint SessionRotateFootprint(Args args, const FootprintContext& context) {
  const auto options = opt::SessionRotate::Parse(args);
  if (!options) return {};
  const std::string_view ns = options->ns.value_or("");
  if (!options->user) {
    const bool moves = options->to && SlotOf(*options->to) != SlotOf(args[1]);
    if (!moves && !options->cap) return TokenFootprint(context, ns);
    return {.kinds = Footprint::kTokens, .conflicts = Footprint::kSessions};
  }
  Footprint footprint = LoginFootprint(*options->user, true);
  footprint.conflicts |= TokenFootprint(context, ns).conflicts;
  footprint.AddName(args[1]);
  if (options->to) {
    footprint.AddName(*options->to);
    if (SlotOf(*options->to) != SlotOf(*options->user)) footprint.scatters = ns;
  }
  return footprint;
}

Footprint SessionSetFootprint(Args args, const FootprintContext& context) {
  for (const std::string_view arg : args.all())  // LOGOUT may end a session in another shard
    if (EqualsIgnoreCase(arg, "LOGOUT"))
      return {.kinds = Footprint::kTokens, .conflicts = Footprint::kSessions};
  return TokenCommandFootprint<opt::SessionSet>(args, context);
}

}  // namespace cloakroom
