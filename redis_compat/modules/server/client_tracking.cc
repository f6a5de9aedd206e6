// CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO. The error texts are those of Redis 7.0.

#include <iterator>
#include <utility>
#include <vector>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/context.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/services.h"
#include "redis_compat/modules/server/client.h"
#include "redis_compat/tracking/tracking.h"

namespace cloakroom {
namespace {

struct TrackingRequest {
  TrackingMode mode;                       // the requested mode, without its prefixes
  std::vector<std::string_view> prefixes;  // the PREFIX arguments, in order
};

Result<TrackingRequest> ParseTracking(CommandContext& ctx, Args args) {
  TrackingRequest request;
  TrackingMode& mode = request.mode;
  for (size_t i = 3; i < args.size(); ++i) {
    const bool has_value = i + 1 < args.size();
    if (args.Is(i, "REDIRECT") && has_value) {
      if (mode.redirect != 0)
        return Fail(Code::kInvalid, "A client can only redirect to a single other client");
      TRY(const int64_t id, args.Integer(++i));
      mode.redirect = static_cast<uint64_t>(id);
      if (!ctx.client.origin.is_forwarded &&
          !MayRedirect(ctx.client, ctx.server.clients.Find(mode.redirect)))
        return Fail(Code::kInvalid, "The client ID you want redirect to does not exist");
    } else if (args.Is(i, "PREFIX") && has_value) {
      request.prefixes.push_back(args[++i]);
    } else if (args.Is(i, "BCAST")) {
      mode.bcast = true;
    } else if (args.Is(i, "OPTIN")) {
      mode.optin = true;
    } else if (args.Is(i, "OPTOUT")) {
      mode.optout = true;
    } else if (args.Is(i, "NOLOOP")) {
      mode.noloop = true;
    } else {
      return Fail(Code::kInvalid, "syntax error");
    }
  }
  return request;
}

/// Returns a member of `prefixes` that overlaps with `prefix`, or nullptr if there is none.
const std::string* OverlapOf(const TrackingMode::Prefixes& prefixes, std::string_view prefix) {
  const auto next = prefixes.lower_bound(prefix);
  if (next != prefixes.begin() && prefix.starts_with(*std::prev(next))) return &*std::prev(next);
  return next != prefixes.end() && next->starts_with(prefix) ? &*next : nullptr;
}

/// The mode after CLIENT TRACKING ON. `old` is nullptr if tracking was off.
Result<TrackingMode> NextTrackingMode(const TrackingMode* old, TrackingRequest request) {
  constexpr std::string_view kDisableFirst =
      "before disabling tracking for this client, and then re-enabling it with a different mode.";
  constexpr std::string_view kNoOverlap = "Prefixes for a single client must not overlap.";
  TrackingMode mode = std::move(request.mode);
  if (!mode.bcast && !request.prefixes.empty())
    return Fail(Code::kInvalid, "PREFIX option requires BCAST mode to be enabled");
  if (old != nullptr && old->bcast != mode.bcast)
    return Fail(Code::kInvalid, "You can't switch BCAST mode on/off {}", kDisableFirst);
  if (mode.bcast && (mode.optin || mode.optout))
    return Fail(Code::kInvalid, "OPTIN and OPTOUT are not compatible with BCAST");
  if (mode.optin && mode.optout)
    return Fail(Code::kInvalid, "You can't specify both OPTIN mode and OPTOUT mode");
  if (old != nullptr && ((mode.optin && old->optout) || (mode.optout && old->optin)))
    return Fail(Code::kInvalid, "You can't switch OPTIN/OPTOUT mode {}", kDisableFirst);
  for (const std::string_view prefix : request.prefixes) {
    if (const auto* const other = old == nullptr ? nullptr : OverlapOf(old->prefixes, prefix))
      return Fail(Code::kInvalid, "Prefix '{}' overlaps with an existing prefix '{}'. {}", prefix,
                  *other, kNoOverlap);
    if (const auto* const other = OverlapOf(mode.prefixes, prefix))
      return Fail(Code::kInvalid, "Prefix '{}' overlaps with another provided prefix '{}'. {}",
                  *other, prefix, kNoOverlap);
    mode.prefixes.emplace(prefix);
  }
  if (mode.bcast && mode.prefixes.empty())
    mode.prefixes.emplace();  // the empty prefix covers all earlier prefixes
  else if (old != nullptr)
    mode.prefixes.insert(old->prefixes.begin(), old->prefixes.end());
  mode.caching = old != nullptr && old->caching;
  return mode;
}

Result<void> SwitchTracking(CommandContext& ctx, Args args) {
  ClientState& client = ctx.client;
  TRY(TrackingRequest request, ParseTracking(ctx, args));
  if (args.Is(2, "OFF")) {
    ctx.services.tracking().Stop(client);
    return {};
  }
  if (!args.Is(2, "ON")) return Fail(Code::kInvalid, "syntax error");
  TRY(TrackingMode mode,
      NextTrackingMode(client.origin.is_forwarded ? nullptr : client.tracking, std::move(request)));
  ctx.services.tracking().Start(client, std::move(mode));
  return {};
}

}  // namespace

// BCAST waits for the primaries of all shards. A late confirmation invalidates the client's cache.
Result<void> ClientTracking(CommandContext& ctx, Args args, Reply& reply) {
  constexpr TimeMs kConfirmMs = 1000;
  ClientState& client = ctx.client;
  if (client.tracking == nullptr || TrackerOf(client)->starts_until_ms == 0)
    TRY_VOID(SwitchTracking(ctx, args));
  if (ctx.services.tracking().Sync(client) || client.multi.in_exec) return reply.Ok();
  TimeMs& until_ms = TrackerOf(client)->starts_until_ms;
  if (until_ms == 0) until_ms = ctx.shard.steady() + kConfirmMs;
  if (ctx.shard.steady() >= until_ms) return reply.Ok();
  return ctx.RetryAfter(1);
}

Result<void> ClientCaching(CommandContext& ctx, Args args, Reply& reply) {
  TrackingMode* const mode = ctx.client.tracking;
  if (mode == nullptr)
    return Fail(Code::kInvalid,
                "CLIENT CACHING can be called only when the client is in tracking mode with OPTIN "
                "or OPTOUT mode enabled");
  const bool yes = args.Is(2, "YES");
  if (!yes && !args.Is(2, "NO")) return Fail(Code::kInvalid, "syntax error");
  if (!(yes ? mode->optin : mode->optout))
    return Fail(Code::kInvalid,
                "CLIENT CACHING {} is only valid when tracking is enabled in {} mode.",
                yes ? "YES" : "NO", yes ? "OPTIN" : "OPTOUT");
  mode->caching = true;
  if (ctx.client.origin.is_forwarded)
    return {};  // the forwarding node sends CACHING with the next request, and expects no reply
  return reply.Ok();
}

Result<void> ClientGetRedir(CommandContext& ctx, Args /*args*/, Reply& reply) {
  return reply.Integer(ctx.client.redirect());
}

Result<void> ClientTrackingInfo(CommandContext& ctx, Args /*args*/, Reply& reply) {
  const TrackingMode off;
  const TrackingMode& mode = ctx.client.tracking != nullptr ? *ctx.client.tracking : off;
  std::vector<std::string_view> flags = {&mode == &off ? "off" : "on"};
  if (mode.bcast) flags.emplace_back("bcast");
  if (mode.optin || mode.optout) {
    flags.emplace_back(mode.optin ? "optin" : "optout");
    if (mode.caching) flags.emplace_back(mode.optin ? "caching-yes" : "caching-no");
  }
  if (mode.noloop) flags.emplace_back("noloop");
  if (mode.is_redirect_broken) flags.emplace_back("broken_redirect");
  static_cast<void>(reply.Map(3));
  static_cast<void>(reply.Bulk("flags"));
  static_cast<void>(reply.Set(flags.size()));
  for (const std::string_view flag : flags) static_cast<void>(reply.Bulk(flag));
  static_cast<void>(reply.NamedInteger("redirect", ctx.client.redirect()));
  static_cast<void>(reply.Bulk("prefixes"));
  static_cast<void>(reply.Array(mode.prefixes.size()));
  for (const std::string& prefix : mode.prefixes) static_cast<void>(reply.Bulk(prefix));
  return {};
}

}  // namespace cloakroom
