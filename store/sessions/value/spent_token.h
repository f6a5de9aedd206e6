#pragma once

#include <cstddef>

#include "store/base/time.h"
#include "store/op/session_key.h"
#include "store/table/entry.h"

namespace cloakroom {

/// The value of a token that a rotation has replaced. Its entry has the type kTombstone and no
/// deadline, because it ends with its session. If the session has gone to another shard, the entry
/// has a deadline, and the session does not list it. An entry of that type with an empty value is a
/// plain tombstone.
struct SpentToken {
  static constexpr size_t kBytes = SessionKey::kBytes + SessionNonce::kBytes + 12;
  /// How many rotations a session remembers.
  static constexpr size_t kMax = 8;

  SessionKey session;  // where the session is now
  SessionNonce nonce;  // the token's successor is computed from it
  TimeMs grace_until = 0;
  TimeMs rotated_at = 0;

  /// Whether an entry of type kTombstone is a spent token that ends with its session.
  [[nodiscard]] static bool HasSession(const Entry& entry) {
    return entry.value_size() > 0 && entry.deadline() == kNoDeadline;
  }
  [[nodiscard]] static SpentToken Read(const Entry& entry);
  void Write(Entry& entry) const;
};

}  // namespace cloakroom
