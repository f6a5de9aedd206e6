#include "store/operations/sessions/device_binding.h"

#include <algorithm>

#include "store/base/base64url.h"
#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/sha256.h"
#include "store/operations/sessions/device.h"
#include "store/operations/sessions/device_proof.h"
#include "store/operations/sessions/quota.h"
#include "store/operations/sessions/session_rules.h"
#include "store/sessions/value/session_device.h"

namespace cloakroom {
namespace {

constexpr size_t kSecretBytes = SessionDevice::kSecretBytes;
constexpr TimeMs kOfferMs = kMinuteMs;
constexpr TimeMs kChallengeMs = 2 * kMinuteMs;
// Proxies buffer and workers queue, so a request can arrive this long after its cookie has expired.
constexpr TimeMs kLateRequestMs = kMinuteMs;
// Requests sent during device registration have no device cookie yet. During the grace period, the
// all-zero hash matches any cookie, or a missing one.
constexpr TimeMs kRegistrationGraceMs = 5 * kSecondMs;
constexpr std::array<char, kSecretBytes> kAnyCookieBytes{};
constexpr std::string_view kAnyCookie(kAnyCookieBytes.data(), kSecretBytes);

/// Returns the key of the tombstone that records a binding offer. The key is in the user's slot.
SessionKey OfferKey(std::string_view id, std::string_view challenge) {
  // Hash the key twice, so that it cannot collide with a tombstone left by SESSION.SAVE.
  return ScopedKey(ScopedKey(KeyOfToken(id), "offer"), challenge);
}

/// A binding offer is stored in the session's slot if another shard owns the user's slot.
bool IsOffered(const SessionSpace& space, const SessionKey& session, const SessionKey& offer,
               TimeMs now) {
  return std::ranges::any_of(
      std::array{offer, InSlot(offer, session.slot())}, [&](const auto& key) {
        return space.Find(key, now).state == SessionSpace::TokenState::kEnded;
      });
}

/// A binding stores two cookies. Any older cookie that is still valid has a tombstone at this key.
SessionKey ReplacedCookieKey(const SessionKey& session, const SessionDevice::Binding& binding,
                             std::string_view hash) {
  return InSlot(ScopedKey(ScopedKey(KeyOfToken(binding.id_hash), "cookie"), hash), session.slot());
}

/// A challenge consists of a timestamp and its HMAC, so issuing one requires no write.
std::string ChallengeAt(const SessionDevice::Binding& binding, TimeMs age) {
  std::string time;
  AppendInt(time, age);
  return ToBase64Url(time + Truncated(HmacSha256(binding.nonce, time)));
}

bool IsRecentChallenge(const SessionDevice::Binding& binding, std::string_view text, TimeMs age) {
  const std::string bytes = FromBase64Url(text);
  const auto issued = ByteReader(bytes).Int<TimeMs>();
  return issued > age - kChallengeMs && IsSameSecret(text, ChallengeAt(binding, issued));
}

}  // namespace

Result<std::optional<BindingOffer>> OfferBinding(const SessionSpace& space,
                                                 const PresentedToken& token, TimeMs now,
                                                 Random& random, WriteBatch& batch) {
  TRY(const OpenedSession opened, OpenSession(space, token, {.slide = false}, now, batch));
  const SessionView& session = opened.found.view;
  if (session.anonymous() || now - session.abs_start > kOfferMs || space.DeviceOf(session).is_bound)
    return std::nullopt;
  BindingOffer offer{.id = DeviceId(session, NewSecret(random)),
                     .challenge = ToBase64Url(NewSecret(random))};
  const SessionKey key = OfferKey(offer.id, offer.challenge);
  Add(batch,
      SessionPlaceOp{.key = space.IsOpen(key.slot()) ? key : InSlot(key, opened.found.key.slot()),
                     .form = SessionPlaceOp::Form::kEnded,
                     .until = now + kOfferMs});
  return offer;
}

Result<ProofResult> ProveDevice(const SessionSpace& space, const FoundSession& found,
                                const ProofRequest& request, TimeMs now, Random& random,
                                WriteBatch& batch) {
  const SessionView& session = found.view;
  const TimeMs age = now - session.created;
  SessionDevice device = space.DeviceOf(session);
  const std::optional<SessionDevice::Binding> old = device.binding;
  const std::string id_hash = Truncated(Sha256(request.id));
  if (old ? !IsSameSecret(old->id_hash, id_hash) : !request.proof) return ProofResult();
  if (!request.proof) return ProofResult{.challenge = ChallengeAt(*old, age)};
  TRY(const DeviceProof proof, DeviceProof::Parse(*request.proof));
  if (old && !IsRecentChallenge(*old, proof.challenge(), age))
    return ProofResult{.challenge = ChallengeAt(*old, age)};
  if (!old && !IsOffered(space, found.key, OfferKey(request.id, proof.challenge()), now))
    return ProofResult();
  const std::string_view key = old ? old->key : proof.key();
  if (key.empty()) return BadProof("a registration needs jwk");
  TRY_VOID(request.may_verify());
  if (!proof.IsSignedBy(key)) {
    space.writer().ReportLogin(session,
                               {.kind = LoginEvent::Kind::kWrongDevice, .reason = "signature"});
    return BadProof("the signature is not valid");
  }

  ProofResult result{.cookie = ToBase64Url(NewSecret(random)), .is_registration = !old};
  const std::string nonce = NewSecret(random);
  const std::string cookie_hash = Truncated(Sha256(result.cookie));
  const TimeMs slack_ms = std::min(request.cookie_ms, kLateRequestMs);
  const SessionDevice::Cookie grace{kAnyCookie,
                                    age + std::min(kRegistrationGraceMs, request.cookie_ms / 2)};
  device.is_bound = true;
  device.binding = {.id_hash = id_hash,
                    .nonce = nonce,
                    .cookies = {{{cookie_hash, age + request.cookie_ms + slack_ms},
                                 old ? old->cookies[0] : grace}},
                    .key = key};
  const DeviceChange change(found.key, session.version, device);
  const SessionMergeOp& op = change.op();
  const Namespace& ns = space.NamespaceOf(session);
  if (space.PolicyOf(&ns).quota.any()) TRY_VOID(FitQuota(space, {&ns, &found}, op, now, batch));
  if (!old) space.writer().ReportLogin(session, {.kind = LoginEvent::Kind::kBind});
  // Mark the session as used, or a cancelled cross-shard move would restore the old cookie.
  RecordUseInMemory(found, now);
  Add(batch, op);
  if (old && age < old->cookies[1].until && old->cookies[1].hash != kAnyCookie)
    Add(batch, SessionPlaceOp{.key = ReplacedCookieKey(found.key, *old, old->cookies[1].hash),
                              .form = SessionPlaceOp::Form::kEnded,
                              .until = session.created + old->cookies[1].until});
  // Wait for replicas. If a failover lost the change, the new device cookie would be refused and
  // the proof could be replayed.
  batch.Require(AckLevel::kReplicas);
  return result;
}

bool AdmitsDevice(const SessionSpace& space, const SessionSpace::Found& found,
                  std::string_view cookie, TimeMs now) {
  DCHECK(found.entry != nullptr);  // an empty view has no binding, and would admit every cookie
  const SessionDevice device = space.DeviceOf(found.view);
  if (!device.binding) return true;
  const std::string hash = Truncated(Sha256(cookie));
  for (const SessionDevice::Cookie& each : device.binding->cookies)
    if (now - found.view.created < each.until &&
        (each.hash == kAnyCookie || IsSameSecret(each.hash, hash)))
      return true;
  return space.Find(ReplacedCookieKey(found.key, *device.binding, hash), now).state ==
         SessionSpace::TokenState::kEnded;
}

}  // namespace cloakroom
