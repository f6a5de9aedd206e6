#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "store/op/session_op.h"

namespace cloakroom {

// Ops with which sessions go from one shard to another. Builds of before several shards do not know
// them.

inline constexpr auto kOpSessionPlace = static_cast<OpKind>(73);
inline constexpr auto kOpUserRevoked = static_cast<OpKind>(74);

/// A field of a session with its version. A deleted one is remembered by its name.
struct PlacedField {
  std::string_view name;
  std::string_view value;
  uint32_t version = 1;
  bool deleted = false;
};

/// A token that a rotation has replaced: see SpentToken.
struct PlacedToken {
  SessionKey key;
  SessionNonce nonce;
  TimeMs grace_until = 0;
  TimeMs rotated_at = 0;
};

/// Makes the place of a token hold what another shard had there, and nothing else. Nobody is told
/// of it, as the session has neither begun nor ended.
///   form u8, then by form
///   kEmpty    until
///   kEnded    until
///   kSpent    until | session 18 B | nonce 16 B | grace_until | rotated_at
///   kSession  ns sized | user sized | handle 12 B | created | seen | auth_at | abs_start | idle |
///             abs | version | forgotten | by_put u8 | meta: count, then name and value, both sized
///             | fields: count, then name sized, version, deleted u8, value sized | spent tokens:
///             count, then key 18 B, nonce 16 B, grace_until, rotated_at | logged_out, unless 0
struct SessionPlaceOp {
  enum class Form : uint8_t {
    kEmpty = 0,    // nothing. A session that is here has gone to another shard
    kEnded = 1,    // the token of a session that has ended
    kSpent = 2,    // a spent token whose session may be in another shard
    kSession = 3,  // a live session
  };
  SessionKey key;
  Form form = Form::kEmpty;
  /// Until when the token is refused. kEmpty: the same for the spent tokens that the session leaves
  /// behind; 0: it leaves none.
  TimeMs until = 0;
  PlacedToken spent{};  // kSpent: its `key` is that of the session

  // kSession. The fields are those of SessionPutOp.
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
  WordSpan meta{};
  std::span<const PlacedField> fields{};
  std::span<PlacedToken> tokens{};  // that lead to the session
};

/// Remembers until `until` that all sessions of a user were revoked at `at`. It ends none. The op's
/// key is the user. `at` 0: nothing of that kind is remembered any more.
///   ns sized | at | until
struct UserRevokedOp {
  std::string_view ns;
  std::string_view user;
  TimeMs at = 0;
  TimeMs until = 0;
};

/// The memory to which the spans of a decoded SessionPlaceOp point.
struct PlacedParts {
  std::vector<std::string_view> meta;
  std::vector<PlacedField> fields;
  std::vector<PlacedToken> tokens;
};

void Add(WriteBatch& batch, const SessionPlaceOp& op);
void Add(WriteBatch& batch, const UserRevokedOp& op);
/// As those of session_op.h.
[[nodiscard]] bool Decode(const Op& op, SessionPlaceOp& out, PlacedParts& parts);
[[nodiscard]] bool Decode(const Op& op, UserRevokedOp& out);

/// Adds `by` to the times of an op that comes from another shard, whose store time differs.
void ShiftTimes(SessionPlaceOp& op, TimeMs by);
void ShiftTimes(UserRevokedOp& op, TimeMs by);
/// `time`, moved by `by`. A time that means "never" stays as it is.
[[nodiscard]] TimeMs ShiftedTime(TimeMs time, TimeMs by);

}  // namespace cloakroom
