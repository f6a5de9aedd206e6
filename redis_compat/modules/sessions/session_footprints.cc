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

/// A login of `user`. With `any_token`, it may count, end or move sessions in any slot.
Footprint LoginFootprint(std::string_view user, bool any_token) {
  Footprint footprint{.kinds = Footprint::kLogins, .remote = any_token};
  if (any_token) footprint.conflicts = Footprint::kTokens | Footprint::kLists;
  if (!user.empty()) footprint.AddName(user);
  return footprint;
}

/// A command that uses a token of `ns`, or of any namespace if that is empty. An old token may end
/// its session in another slot. Lists reach the slot of any token if the namespace is scattered,
/// which this node may not know yet.
Footprint TokenFootprint(const FootprintContext& context, std::string_view ns) {
  return {.kinds = Footprint::kTokens,
          .conflicts =
              MayRevokeOnReuse(context.settings, ns) ? Footprint::kSessions : Footprint::kLists};
}

/// As TokenFootprint, for the namespace of the option NS. It parses only if that can matter.
Footprint ParseTokenFootprint(Args args, size_t options_at, uint64_t taken,
                              const FootprintContext& context) {
  Footprint of_any = TokenFootprint(context, "");
  if (of_any.conflicts != Footprint::kSessions) return of_any;
  const Result<SessionOptions> options = ParseSessionOptions(args, options_at, taken);
  return options ? TokenFootprint(context, options->ns) : of_any;
}

/// A command that begins with `ns id`, and may give the session of that id to `user`.
Footprint IdFootprint(Args args, std::string_view user, const FootprintContext& context) {
  const std::string_view ns = args[1];
  const bool is_remote = !user.empty() && SlotOf(args[2]) != SlotOf(user);
  const bool is_scattered = is_remote || (!user.empty() && IsScattered(context.settings, ns));
  Footprint footprint = LoginFootprint(user, is_scattered && MayHaveCap(context, ns));
  if (user.empty()) footprint.kinds |= Footprint::kTokens;  // the id may be any user's
  footprint.AddName(args[2]);
  footprint.conflicts |= TokenFootprint(context, ns).conflicts;
  if (is_remote) {
    footprint.remote = true;
    footprint.scatters = ns;
  }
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
  return IdFootprint(args, args[3], context);
}

Footprint SessionLoadFootprint(Args args, const FootprintContext& context) {
  return TokenFootprint(context, args[1]);
}

Footprint SessionSaveFootprint(Args args, const FootprintContext& context) {
  const Result<SessionOptions> options = ParseSessionOptions(args, 3, kSaveOptions);
  if (!options) return {};
  Footprint footprint = IdFootprint(args, options->user, context);
  footprint.kinds |= Footprint::kTokens;  // it may end the login of any user
  return footprint;
}

Footprint SessionRotateFootprint(Args args, const FootprintContext& context) {
  const Result<SessionOptions> options = ParseSessionOptions(args, 2, kRotateOptions);
  if (!options) return {};
  if (!options->has(kOptUser)) {
    const bool moves = options->has(kOptTo) && SlotOf(options->token) != SlotOf(args[1]);
    if (!moves && !options->has(kOptMax)) return TokenFootprint(context, options->ns);
    return {.kinds = Footprint::kTokens, .conflicts = Footprint::kSessions};
  }
  Footprint footprint = LoginFootprint(options->user, true);
  footprint.conflicts |= TokenFootprint(context, options->ns).conflicts;
  footprint.AddName(args[1]);
  if (options->has(kOptTo)) {
    footprint.AddName(options->token);
    if (SlotOf(options->token) != SlotOf(options->user)) footprint.scatters = options->ns;
  }
  return footprint;
}

Footprint SessionReadFootprint(Args args, const FootprintContext& context) {
  return ParseTokenFootprint(args, 2, ~kOptFields, context);
}

Footprint SessionSetFootprint(Args args, const FootprintContext& context) {
  for (const std::string_view arg : args.all())  // it may end the session in another shard
    if (EqualsIgnoreCase(arg, "LOGOUT"))
      return {.kinds = Footprint::kTokens, .conflicts = Footprint::kSessions};
  return ParseTokenFootprint(args, 2, ~kOptNames, context);
}

Footprint SessionIncrFootprint(Args args, const FootprintContext& context) {
  return ParseTokenFootprint(args, 4, kOptNs | kOptFollow, context);
}

}  // namespace cloakroom
