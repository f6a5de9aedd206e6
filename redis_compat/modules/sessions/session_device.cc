// SESSION.BIND and PROVE, and the options DEVICE and FROM of SESSION.GET.

#include <optional>

#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/sessions/session_database.h"
#include "redis_compat/modules/sessions/session_modules.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "store/operations/sessions/device.h"
#include "store/operations/sessions/device_binding.h"
#include "store/operations/sessions/recent_addresses.h"
#include "store/operations/sessions/remote_login.h"

namespace cloakroom {
namespace {

Result<void> AdmitProof(CommandContext& ctx, const SessionHandle& session) {
  const ProofLimiter::Verdict verdict = ctx.executor.proofs().Admit(session, ctx.shard.steady());
  if (verdict == ProofLimiter::Verdict::kNow) return {};
  // Browsers do not retry a device registration, so a busy node delays it instead of refusing it.
  if (verdict == ProofLimiter::Verdict::kLater) return ctx.RetryAfter(ProofLimiter::kNodeWindowMs);
  return Fail(Code::kVerbatim, "RATELIMIT a session may send {} proofs in {} seconds",
              ProofLimiter::kOfSessionMax, ProofLimiter::kSessionWindowMs / kSecondMs);
}

}  // namespace

Result<void> CheckDevice(CommandContext& ctx, const opt::OfDevice& options,
                         const FoundSession& found) {
  const SessionSpace& space = ctx.keys.sessions();
  if (!options.device_cookie || AdmitsDevice(space, found, *options.device_cookie, ctx.now))
    return {};
  ++ctx.lookups.wrong_devices;
  space.writer().ReportLogin(found.view, {.kind = LoginEvent::Kind::kWrongDevice,
                                          .reason = options.report_only ? "admitted" : "refused",
                                          .address = options.from.value_or("")});
  if (options.report_only) return {};
  return Fail(Code::kVerbatim, "WRONGDEVICE the session is bound, and its device cookie is {}",
              options.device_cookie->empty() ? "missing" : "not valid");
}

Result<void> InspectDevice(CommandContext& ctx, const opt::OfDevice& options,
                           const OpenedSession& opened) {
  TRY_VOID(CheckDevice(ctx, options, opened.found));
  if (options.from && ctx.executor.gate().MayWrite()) {
    const bool is_full = ctx.shard.budget().limited() && ctx.shard.budget().Available() == 0;
    RecordAddress(ctx.keys.sessions(), opened, *options.from, !is_full, ctx.now, ctx.batch);
  }
  return {};
}

/// SESSION.BIND token [NS ns] -> nil, or the binding id and a challenge.
Result<void> SessionBind(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const auto& options, opt::SessionBind::Parse(args));
  const PresentedToken token = TokenAt(ctx, args, 1, options);
  TRY_VOID(CheckDatabase(ctx, token));
  const auto offer = OfferBinding(ctx.keys.sessions(), token, ctx.now, ctx.random, ctx.batch);
  if (!offer) return Refuse(ctx, offer.error(), reply);
  if (!*offer) return reply.Null();
  ++ctx.lookups.binding_offers;
  reply.Map(2);
  reply.Pair("id", (*offer)->id);
  reply.Pair("challenge", (*offer)->challenge);
  return {};
}

/// SESSION.PROVE ns id [PROOF proof] [FOR seconds] -> nil, a challenge, or a cookie with its
/// maximum age.
Result<void> SessionProve(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY(const auto& options, opt::SessionProve::Parse(args));
  TRY_VOID(CheckDatabase(ctx, args[1]));
  // A nil reply makes the browser discard its key, so wait for the current topology to be sure of
  // finding the session.
  TRY_VOID(AwaitCurrentTopology(ctx, args[1]));
  const SessionSpace& space = ctx.keys.sessions();
  const FoundSession found = FindByDeviceId(space, args[1], args[2], ctx.now);
  if (!found.is_device()) return reply.Null();
  if (!space.OwnsAll() && IsOutgoing(space, found, ctx.now)) return AwaitDeparture(ctx, found.key);
  TRY_VOID(AwaitOpenSlot(ctx, found.key));

  const auto may_verify = [&] { return AdmitProof(ctx, found.view.handle()); };
  const ProofRequest request{.id = args[2],
                             .proof = options.proof,
                             .cookie_ms = options.for_ms.value_or(kDeviceCookieMsDefault),
                             .may_verify = may_verify};
  TRY(const ProofResult result, ProveDevice(space, found, request, ctx.now, ctx.random, ctx.batch));
  if (result.cookie.empty() && result.challenge.empty()) return reply.Null();
  if (result.cookie.empty()) {
    reply.Map(1);
    reply.Pair("challenge", result.challenge);
    return {};
  }
  ApplyAckPolicy(ctx, args[1]);
  if (result.is_registration) ++ctx.lookups.binding_registrations;
  reply.Map(2);
  reply.Pair("cookie", result.cookie);
  reply.NamedInteger("max_age", request.cookie_ms / kSecondMs);
  return {};
}

}  // namespace cloakroom
