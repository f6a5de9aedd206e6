#include "store/sessions/value/rotated_token.h"

#include <cstring>

#include "store/base/check.h"

namespace cloakroom {

RotatedToken RotatedToken::Read(const Entry& entry) {
  const std::string_view value = entry.value();
  DCHECK(value.size() == kBytes);
  RotatedToken rotated;
  rotated.session = SessionKey::FromBytes(value);
  const char* at = value.data() + SessionKey::kBytes;
  rotated.nonce = SessionNonce::FromBytes({at, SessionNonce::kBytes});
  at += SessionNonce::kBytes;
  std::memcpy(&rotated.grace_until, at, 6);
  std::memcpy(&rotated.rotated_at, at + 6, 6);
  return rotated;
}

void RotatedToken::Write(Entry& entry) const {
  CHECK(entry.value_size() == kBytes);
  char* at = entry.value_data();
  std::memcpy(at, session.bytes.data(), SessionKey::kBytes);
  at += SessionKey::kBytes;
  std::memcpy(at, nonce.bytes.data(), SessionNonce::kBytes);
  at += SessionNonce::kBytes;
  std::memcpy(at, &grace_until, 6);
  std::memcpy(at + 6, &rotated_at, 6);
}

}  // namespace cloakroom
