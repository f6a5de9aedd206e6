#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/env/random.h"
#include "store/operations/sessions/session.h"
#include "store/sessions/value/session_device.h"

namespace cloakroom {

/// What the operations on a session's SessionDevice share.

/// The op that replaces the SessionDevice of the session `key`, with the bytes that it points to.
class DeviceChange {
 public:
  /// `version` is the one that the session has when the op is applied.
  DeviceChange(const SessionKey& key, uint32_t version, const SessionDevice& device)
      : bytes_(device.Encode()), meta_{kDeviceMeta, bytes_}, op_{key, version, {}, meta_, {}} {}
  DeviceChange(const DeviceChange&) = delete;
  DeviceChange& operator=(const DeviceChange&) = delete;

  [[nodiscard]] const SessionMergeOp& op() const { return op_; }
  [[nodiscard]] size_t size_bytes() const { return bytes_.size(); }
  /// Whether the quota of `ns` has room for the whole record, without evicting anything.
  [[nodiscard]] bool FitsQuota(const SessionSpace& space, const Namespace& ns) const;

 private:
  const std::string bytes_;
  const std::array<std::string_view, 2> meta_;
  const SessionMergeOp op_;
};

/// Records in a user's session that a replaced token was presented after its grace period. If the
/// session is not used afterwards, its browser has probably missed the new token. A client that
/// keeps presenting the token causes at most one write a minute.
void TraceReuse(const SessionSpace& space, const FoundSession& found, TimeMs now,
                WriteBatch& batch);

/// SessionDevice::kSecretBytes random bytes.
[[nodiscard]] std::string NewSecret(Random& random);
/// The first SessionDevice::kSecretBytes bytes of `hash`.
[[nodiscard]] std::string Truncated(const Sha256Hash& hash);
/// Compares in constant time.
[[nodiscard]] bool IsSameSecret(std::string_view a, std::string_view b);

/// A browser names its session by a *device id* when it has no valid token. The id is in the user's
/// slot, and consists of the session's handle, a NewSecret and the user.
/// Spring's remember cookies take it apart and rebuild it, so its layout must not change.
[[nodiscard]] std::string DeviceId(const SessionView& session, std::string_view secret);
/// The user that an untrusted device id names, or "".
[[nodiscard]] std::string UserOfDeviceId(std::string_view id);
/// The session that an untrusted device id names, without checking its secret.
[[nodiscard]] FoundSession FindByDeviceId(const SessionSpace& space, std::string_view ns,
                                          std::string_view id, TimeMs now);

}  // namespace cloakroom
