#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "store/op/session_op.h"

namespace cloakroom {

// Ops that move sessions between shards. Builds without multi-shard support cannot read them.

inline constexpr auto kOpSessionPlace = static_cast<OpKind>(73);
inline constexpr auto kOpUserRevoked = static_cast<OpKind>(74);

/// A session field with its version. A deleted field keeps only its name and version.
struct PlacedField {
  std::string_view name;
  std::string_view value;
  uint32_t version = 1;
  bool deleted = false;
};

/// A rotated token: see RotatedToken.
struct PlacedToken {
  SessionKey key;
  SessionNonce nonce;
  TimeMs grace_until = 0;
  TimeMs rotated_at = 0;
};

/// Replaces whatever is stored for a token with the state from another shard. Emits no event,
/// because the session neither starts nor ends.
///   form u8, then by form
///   kEmpty    until
///   kEnded    until
///   kRotated  until | session 18 B | nonce 16 B | grace_until | rotated_at
///   kSession  ns sized | user sized | handle 12 B | created | seen | auth_at | abs_start | idle |
///             abs | version | forgotten | flags u8 | meta: count, then name and value, both sized
///             | fields: count, then name sized, version, deleted u8, value sized | rotated tokens:
///             count, then key 18 B, nonce 16 B, grace_until, rotated_at | logged_out, unless 0
/// The flags are 1 for `by_put` and 2 for `awaits_use`.
struct SessionPlaceOp {
  enum class Form : uint8_t {
    kEmpty = 0,    // nothing; a session stored here has moved to another shard
    kEnded = 1,    // the tombstone of an ended session
    kRotated = 2,  // a rotated token whose session may be on another shard
    kSession = 3,  // a live session
  };
  SessionKey key;
  Form form = Form::kEmpty;
  /// The token is rejected until this time. For kEmpty, this applies to the rotated tokens that the
  /// session leaves behind, and 0 means that it leaves none.
  TimeMs until = 0;
  PlacedToken rotated{};  // for kRotated; its `key` is the session's key

  // For kSession. See SessionPutOp.
  std::string_view ns{};
  std::string_view user{};
  SessionHandle handle{};
  TimeMs created = 0;
  TimeMs seen = 0;
  TimeMs auth_at = 0;
  TimeMs abs_start = 0;
  TimeMs idle_ms = 0;
  TimeMs abs_ms = 0;
  uint32_t version = 0;
  uint32_t forgotten = 0;
  uint32_t logged_out = 0;  // see SessionView
  bool by_put = false;
  bool awaits_use = false;  // see SessionView
  StringSpan meta{};
  std::span<const PlacedField> fields{};
  std::span<PlacedToken> tokens{};  // rotated tokens that resolve to the session

  /// The value of kDeviceMeta, or "".
  [[nodiscard]] std::string_view device() const {
    return !meta.empty() && meta[0] == kDeviceMeta ? meta[1] : std::string_view();
  }
};

/// Remembers until `until` that all sessions of a user were revoked at `at`, without ending any. An
/// `at` of 0 clears this mark. The op's key is the user.
///   ns sized | at | until
struct UserRevokedOp {
  std::string_view ns;
  std::string_view user;
  TimeMs at = 0;
  TimeMs until = 0;
};

/// Backing storage for the spans of a decoded SessionPlaceOp.
struct PlacedParts {
  std::vector<std::string_view> meta;
  std::vector<PlacedField> fields;
  std::vector<PlacedToken> tokens;
};

void Add(WriteBatch& batch, const SessionPlaceOp& op);
void Add(WriteBatch& batch, const UserRevokedOp& op);
/// See Decode in session_op.h.
[[nodiscard]] bool Decode(const Op& op, SessionPlaceOp& out, PlacedParts& parts);
[[nodiscard]] bool Decode(const Op& op, UserRevokedOp& out);

/// Adds `by` to the times of an op that comes from another shard, whose store time differs.
void ShiftTimes(SessionPlaceOp& op, TimeMs by);
void ShiftTimes(UserRevokedOp& op, TimeMs by);
/// Returns `time` + `by`, unless `time` means "never".
[[nodiscard]] TimeMs ShiftedTime(TimeMs time, TimeMs by);

}  // namespace cloakroom
