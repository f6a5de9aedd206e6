#pragma once

#include <cstddef>

#include "store/base/time.h"
#include "store/op/session_key.h"
#include "store/table/entry.h"

namespace cloakroom {

/// The entry value of a token that a rotation has replaced. The entry has the type kTombstone and
/// no deadline, because it ends with its session. If the session has moved to another shard, the
/// entry has a deadline and the session does not list it. A plain tombstone has an empty value.
struct RotatedToken {
  static constexpr size_t kBytes = SessionKey::kBytes + SessionNonce::kBytes + 12;
  /// How many rotations a session remembers.
  static constexpr size_t kMax = 8;

  SessionKey session;  // the session's current key
  SessionNonce nonce;  // derives the token's successor
  TimeMs grace_until = 0;
  TimeMs rotated_at = 0;

  /// Whether an entry of type kTombstone is a rotated token that ends with its session.
  [[nodiscard]] static bool HasSession(const Entry& entry) {
    return entry.value_size() > 0 && entry.deadline() == kNoDeadline;
  }
  [[nodiscard]] static RotatedToken Read(const Entry& entry);
  void Write(Entry& entry) const;
};

}  // namespace cloakroom
