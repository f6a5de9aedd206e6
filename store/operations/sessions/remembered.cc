#include "store/operations/sessions/remembered.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>
#include <memory>

#include "store/base/check.h"
#include "store/base/hash.h"
#include "store/base/inject_bug.h"
#include "store/operations/sessions/device.h"
#include "store/operations/sessions/login_meta.h"
#include "store/operations/sessions/logout_quota.h"
#include "store/operations/sessions/quota.h"
#include "store/operations/sessions/session_rules.h"

namespace cloakroom {
namespace {

using Remembered = SessionDevice::Remembered;

/// Encrypts or decrypts `text` with AES-CTR under a key derived from `credential`. `hash` is the
/// hash of what the plain text stands for. It is a unique IV, and lets the caller verify the
/// result.
std::string Sealed(std::string_view credential, std::string_view hash, std::string_view text) {
  CHECK(hash.size() == SessionDevice::kSecretBytes);
  Sha256Hash key = HmacSha256(credential, "seal");
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> cipher(EVP_CIPHER_CTX_new(),
                                                                               EVP_CIPHER_CTX_free);
  std::string out(text);
  auto* const bytes = reinterpret_cast<unsigned char*>(out.data());
  auto size = static_cast<int>(out.size());
  CHECK(cipher != nullptr &&
        EVP_EncryptInit_ex2(cipher.get(), EVP_aes_256_ctr(), key.data(),
                            reinterpret_cast<const unsigned char*>(hash.data()), nullptr) == 1 &&
        EVP_EncryptUpdate(cipher.get(), bytes, &size, bytes, size) == 1);
  OPENSSL_cleanse(key.data(), key.size());
  return out;
}

std::string_view HashInKey(const SessionKey& key) { return key.view().substr(sizeof(uint16_t)); }

bool IsSecretOf(const Remembered& remembered, std::string_view secret) {
  return IsSameSecret(remembered.secret_hash, Truncated(Sha256(secret)));
}

/// Whether a request may be the duplicate of the one that stored `remembered.sealed`. After a later
/// password check, it might see what that check has granted.
bool MayBeDuplicate(const SessionView& session, const Remembered& remembered, TimeMs now) {
  const TimeMs sealed_at = session.created + remembered.sealed_at;
  return now < sealed_at + kDuplicateMs && session.login_changed_at() <= sealed_at;
}

/// The session's secret, if the caller has it or is the duplicate of the request that got it.
std::optional<std::string> KnownSecret(const SessionView& session, const Remembered& remembered,
                                       std::string_view token,
                                       std::optional<std::string_view> given, TimeMs now) {
  if (session.created + remembered.until <= now) return std::nullopt;
  if (given && IsSecretOf(remembered, *given)) return std::string(*given);
  if (!MayBeDuplicate(session, remembered, now)) return std::nullopt;
  std::string secret = DeviceId(session, Sealed(token, remembered.secret_hash, remembered.sealed));
  return IsSecretOf(remembered, secret) ? std::optional(secret) : std::nullopt;
}

/// Whether an earlier copy of the request may have taken the id `to`. A node resends RESUME if its
/// reply is lost, and meanwhile another tab may have renewed or resumed the session.
bool MayHaveTaken(const SessionSpace& space, const FoundSession& found, const SessionKey& to,
                  TimeMs now) {
  if (!IsResumed(space, found.view) || InjectBug(Bug::kResumeMeetsOwnId)) return false;
  const SessionSpace::Found holder = space.Find(to, now);
  return holder.entry == found.entry ||
         (holder.entry == nullptr && holder.state != SessionSpace::TokenState::kUnknown);
}

/// The token for a resumed session. It stays in this shard, and scatters no further session.
std::string ResumedToken(const SessionSpace& space, const FoundSession& found,
                         const ResumeRequest& request, TimeMs now, Random& random) {
  const uint16_t of_user = SlotOf(found.view.user);
  if (request.to && space.IsOpen(request.to->key.slot()) &&
      !MayHaveTaken(space, found, request.to->key, now) &&
      (request.to->key.slot() == of_user || found.key.slot() != of_user || request.may_scatter))
    return std::string(request.to->text);
  return IssueToken(found.key.slot(), random);
}

/// The op that clears a resumed session's fields, and restarts its timeouts.
SessionPutOp Restarted(const SessionSpace& space, const FoundSession& found,
                       const ResumeRequest& request, TimeMs now) {
  const SessionPolicy& policy = space.PolicyOf(&space.NamespaceOf(found.view));
  SessionPutOp op = UnchangedPut(space, found);
  op.seen = now;
  // A preset's absolute timeout counts from the last password check.
  const TimeMs start =
      policy.preset == PolicyPreset::kNone ? now : std::max(op.auth_at, op.created);
  op.idle_ms = request.idle_ms.value_or(op.idle_ms);
  op.abs_ms = now - start + request.abs_ms.value_or(policy.abs_ms);
  CutToPreset(policy, /*is_anonymous=*/false, op.idle_ms, op.abs_ms);
  // Sockets close when the AuthMark changes, so the start must move even under a preset.
  const TimeMs moved_ms = (std::max<TimeMs>(op.abs_start - start, 0) + 1) % kSecondMs;
  const TimeMs shift_ms = InjectBug(Bug::kResumeKeepsMark) ? 0 : std::min(moved_ms, now - start);
  op.abs_start = start + shift_ms;
  op.abs_ms -= shift_ms;
  ++op.version;
  op.by_put = op.has_fields = op.orders_fields = true;
  return op;
}

/// Moves a session to the key `next`. Its earlier tokens become plain tombstones: the browser may
/// still have one, which must neither count as reuse nor lead a socket to the resumed session.
void AddReplacement(const SessionSpace& space, const FoundSession& found, const SessionKey& next,
                    TimeMs now, WriteBatch& batch) {
  const SessionView& session = found.view;
  const TimeMs tombstone_ms = space.PolicyOf(&space.NamespaceOf(session)).tombstone_ms;
  const auto end = [&](const SessionKey& token) {
    Add(batch,
        SessionPlaceOp{
            .key = token, .form = SessionPlaceOp::Form::kEnded, .until = now + tombstone_ms});
  };
  for (size_t i = 0; i < session.rotated_count(); ++i) end(session.rotated_key(i));
  const SessionView stored = space.View(*found.entry);
  Add(batch, SessionRotateOp{.key = found.key,
                             .next = next,
                             .nonce = SessionNonce::Chosen(next, 0),
                             .grace_until = now,
                             .tombstone_ms = tombstone_ms,
                             .user = stored.user,
                             .seen = stored.seen,
                             .auth_at = stored.auth_at,
                             .abs_start = stored.abs_start,
                             .idle_ms = stored.idle_ms,
                             .abs_ms = stored.abs_ms,
                             .version = stored.version});
  end(found.key);
}

}  // namespace

Result<std::optional<IssuedSecret>> RememberSession(const SessionSpace& space,
                                                    const PresentedToken& token,
                                                    const RememberRequest& request, TimeMs now,
                                                    Random& random, WriteBatch& batch) {
  TRY(const OpenedSession opened, OpenSession(space, token, {.slide = false}, now, batch));
  const FoundSession& found = opened.found;
  const SessionView& session = found.view;
  if (found.old_token) return Fail(Code::kNoSession, "a ROTATE has replaced this token");
  SessionDevice device = space.DeviceOf(session);
  if (session.anonymous() || (request.for_ms == 0 && !device.remembered)) return std::nullopt;

  // A replacement can add only the few bytes of a later time, and must lock out the old secret.
  const bool may_exceed_quota = device.remembered.has_value();
  const Namespace& ns = space.NamespaceOf(session);
  TimeMs idle_ms = request.for_ms;
  TimeMs abs_ms = now - session.abs_start + request.for_ms;
  CutToPreset(space.PolicyOf(&ns), /*is_anonymous=*/false, idle_ms, abs_ms);
  std::optional<std::string> secret;
  std::string hash;
  std::string sealed;
  if (request.for_ms == 0) {
    device.remembered.reset();
  } else {
    if (device.remembered)
      secret = KnownSecret(session, *device.remembered, token.text, request.secret, now);
    if (!secret) {
      const std::string bytes = NewSecret(random);
      secret = DeviceId(session, bytes);
      hash = Truncated(Sha256(*secret));
      sealed = Sealed(token.text, hash, bytes);
      DCHECK(Sealed(token.text, hash, sealed) == bytes);  // as KnownSecret reads it for a duplicate
      device.remembered = {0, hash, std::max<TimeMs>(now - session.created, 0), sealed};
    }
    device.remembered->until = std::max<TimeMs>(session.abs_start + abs_ms - session.created, 1);
    space.namespaces().RecordTimeouts(ns, idle_ms, abs_ms);
  }
  const DeviceChange change(found.key, session.version, device);
  if (space.PolicyOf(&ns).quota.any() && !may_exceed_quota)
    TRY_VOID(FitQuota(space, {&ns, &found}, change.op(), now, batch));
  // Mark the session as used, or a cancelled cross-shard move would restore the old secret.
  RecordUseInMemory(found, now);
  Add(batch, change.op());
  if (!secret) return std::nullopt;
  return IssuedSecret{*std::move(secret), session.abs_start + abs_ms};
}

std::optional<FoundSession> FindRemembered(const SessionSpace& space, std::string_view ns,
                                           std::string_view secret, TimeMs now) {
  const FoundSession found = FindByDeviceId(space, ns, secret, now);
  if (found.entry == nullptr) return std::nullopt;
  if (InjectBug(Bug::kPresetHidesSecret) && !MayResume(space, found, now)) return std::nullopt;
  const std::optional<Remembered> remembered = space.DeviceOf(found.view).remembered;
  const bool is_valid =
      remembered && now < found.view.created + remembered->until && IsSecretOf(*remembered, secret);
  return is_valid ? std::optional(found) : std::nullopt;
}

bool MayResume(const SessionSpace& space, const FoundSession& found, TimeMs now) {
  return found.is_device() && !IsOverPreset(space, found.view, now);
}

bool EndSecret(const SessionSpace& space, const FoundSession& found, TimeMs now,
               WriteBatch& batch) {
  if (found.state != SessionSpace::TokenState::kLive) {
    AddEnd(space, space.NamespaceOf(found.view), found.key, SessionEnd::kDestroyed, now, batch);
    return true;
  }
  SessionDevice device = space.DeviceOf(found.view);
  device.remembered.reset();
  // Mark the session as used, or a cancelled cross-shard move would restore the secret.
  RecordUseInMemory(found, now);
  Add(batch, DeviceChange(found.key, found.view.version, device).op());
  return false;
}

bool IsResumed(const SessionSpace& space, const SessionView& session) {
  return space.DeviceOf(session).resumed_auth == AuthOffset(session) + 1;
}

Result<IssuedSession> ResumeSession(const SessionSpace& space, const FoundSession& found,
                                    const ResumeRequest& request, TimeMs now, Random& random,
                                    WriteBatch& batch) {
  DCHECK(found.is_device());
  const SessionView& session = found.view;
  SessionDevice device = space.DeviceOf(session);
  CHECK(device.remembered.has_value());
  Remembered& remembered = *device.remembered;
  if (!found.is_dormant && MayBeDuplicate(session, remembered, now) &&
      !InjectBug(Bug::kTabsResumeApart)) {
    // The key differs if the token has been renewed since.
    std::string token = Sealed(request.secret, HashInKey(found.key), remembered.sealed);
    if (KeyOfToken(token) == found.key)
      return IssuedSession{std::move(token),   session.handle(), session.version,
                           session.deadline(), session.abs(),    {}};
  }

  std::string token = ResumedToken(space, found, request, now, random);
  const SessionKey next = KeyOfToken(token);
  TRY_VOID(CheckUnused(space, next, now));
  SessionPutOp put = Restarted(space, found, request, now);
  const std::string sealed = Sealed(request.secret, HashInKey(next), token);
  DCHECK(Sealed(request.secret, HashInKey(next), sealed) == token);  // as a duplicate reads it
  remembered.sealed_at = std::max<TimeMs>(now - session.created, 0);
  remembered.sealed = sealed;
  device.resumed_auth = AuthOffset(session) + 1;
  device.updates.clear();
  device.updates_forgotten = 0;
  const DeviceChange change(next, put.version, device);
  const Namespace& ns = space.NamespaceOf(session);
  if (space.PolicyOf(&ns).quota.any()) {
    TRY_VOID(FitTombstones(space, ns, false, now, batch));
    TRY_VOID(FitQuota(space, {.ns = &ns, .old = &found, .merge = &change.op()}, put, now, batch));
    ns.quota_state.TombstonesOf(false).Add(1 + session.rotated_count(),
                                           now + space.PolicyOf(&ns).tombstone_ms, now);
  }
  AddReplacement(space, found, next, now, batch);
  put.key = next;
  Add(batch, put);
  Add(batch, change.op());
  // The secret logs its own user in, whomever the session has impersonated.
  if (const auto meta = WithCleared(space, session, {kActingAsMeta}); !meta.empty())
    Add(batch, SessionMergeOp{next, put.version, {}, meta, {}});
  const TimeMs abs = put.abs_start + put.abs_ms;
  return IssuedSession{
      std::move(token), put.handle, put.version, std::min(now + put.idle_ms, abs), abs, {}};
}

}  // namespace cloakroom
