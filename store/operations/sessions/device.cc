#include "store/operations/sessions/device.h"

#include <openssl/crypto.h>

#include "store/base/base64url.h"
#include "store/base/check.h"
#include "store/base/hash.h"
#include "store/operations/sessions/session_rules.h"

namespace cloakroom {
namespace {

constexpr size_t kDeviceIdBytesMax = 2048;  // A device id must fit the longest user name.

/// Decodes a device id into its handle, secret and user. Returns "" if `id` is malformed.
std::string DecodedId(std::string_view id) {
  if (id.size() < kSlotSuffixChars || id.size() > kDeviceIdBytesMax) return {};
  return FromBase64Url(id.substr(0, id.size() - kSlotSuffixChars));
}

}  // namespace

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
