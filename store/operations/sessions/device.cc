#include "store/operations/sessions/device.h"

#include <openssl/crypto.h>

#include <algorithm>

#include "store/base/base64url.h"
#include "store/base/check.h"
#include "store/base/hash.h"
#include "store/operations/sessions/session_rules.h"
#include "store/sessions/value/session_text.h"

namespace cloakroom {
namespace {

constexpr size_t kDeviceIdBytesMax = 2048;  // A device id must fit the longest user name.

/// Decodes a device id into its handle, secret and user. Returns "" if `id` is malformed.
std::string DecodedId(std::string_view id) {
  if (id.size() < kSlotSuffixChars || id.size() > kDeviceIdBytesMax) return {};
  return FromBase64Url(id.substr(0, id.size() - kSlotSuffixChars));
}

}  // namespace

bool DeviceChange::FitsQuota(const SessionSpace& space, const Namespace& ns) const {
  const SessionQuota& quota = space.PolicyOf(&ns).quota;
  const size_t bytes = kDeviceMeta.size() + TextBytesMax(size_bytes());
  return quota.bytes == 0 || ns.counts.bytes + bytes <= space.quotas().PartOf(quota).bytes;
}

void TraceReuse(const SessionSpace& space, const FoundSession& found, TimeMs now,
                WriteBatch& batch) {
  // Requests that left the browser just before a login's reply arrived are no sign of trouble.
  constexpr TimeMs kLateRequestMs = 10 * kSecondMs;
  const SessionView& session = found.view;
  const bool has_logged_in_by_rotation = session.abs_start != session.created;
  if (session.anonymous() || !space.IsOpen(found.key.slot()) ||
      (has_logged_in_by_rotation && now < session.abs_start + kLateRequestMs))
    return;
  SessionDevice device = space.DeviceOf(session);
  const TimeMs age = std::max<TimeMs>(now - session.created, 1);
  if (device.reused_at != 0 && age < device.reused_at + kMinuteMs) return;
  // The cluster may have nodes that misread an extension after a binding.
  if (device.is_bound && !device.is_extended()) return;
  device.reused_at = age;
  const DeviceChange change(found.key, session.version, device);
  if (change.FitsQuota(space, space.NamespaceOf(session))) Add(batch, change.op());
}

std::string NewSecret(Random& random) {
  std::string secret(SessionDevice::kSecretBytes, '\0');
  random.Fill(secret.data(), secret.size());
  return secret;
}

std::string Truncated(const Sha256Hash& hash) {
  return {hash.begin(), hash.begin() + SessionDevice::kSecretBytes};
}

bool IsSameSecret(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

std::string DeviceId(const SessionView& session, std::string_view secret) {
  DCHECK(!session.anonymous());  // FindByDeviceId finds a session through its user
  std::string named(session.handle().view());
  named.append(secret).append(session.user);
  return EndedInSlot(ToBase64Url(named), SlotOf(session.user));
}

std::string UserOfDeviceId(std::string_view id) {
  return DecodedId(id).erase(0, SessionHandle::kBytes + SessionDevice::kSecretBytes);
}

FoundSession FindByDeviceId(const SessionSpace& space, std::string_view ns, std::string_view id,
                            TimeMs now) {
  const Namespace* const found = space.FindNamespace(ns);
  const std::string user = UserOfDeviceId(id);
  if (found == nullptr || user.empty()) return {};
  const std::optional<SessionKey> key =
      space.users().FindHandle(*found, user, SessionHandle::FromBytes(DecodedId(id)), now);
  return key ? FindSession(space, *key, now) : FoundSession();
}

}  // namespace cloakroom
