#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/time.h"
#include "store/op/database_binding.h"
#include "store/op/op_reader.h"
#include "store/op/session_key.h"
#include "store/op/session_policy.h"
#include "store/op/write_batch.h"

namespace cloakroom {

/// Session ops. They hold absolute values, such as timestamps and versions, and identify a token
/// only by its SessionKey. The structs below document the payloads: integers are varints, and
/// `sized` means a varint length followed by the bytes.
inline constexpr auto kOpSessionPut = static_cast<OpKind>(64);
inline constexpr auto kOpSessionSlide = static_cast<OpKind>(65);
inline constexpr auto kOpSessionMerge = static_cast<OpKind>(66);
inline constexpr auto kOpSessionEnd = static_cast<OpKind>(67);
inline constexpr auto kOpSessionRotate = static_cast<OpKind>(68);
inline constexpr auto kOpSessionMarkUser = static_cast<OpKind>(69);
inline constexpr auto kOpSessionMarkNamespace = static_cast<OpKind>(70);
inline constexpr auto kOpSessionPolicy = static_cast<OpKind>(71);
inline constexpr auto kOpSessionTrimUser = static_cast<OpKind>(72);
inline constexpr auto kOpSessionLogout = static_cast<OpKind>(75);
inline constexpr auto kOpSessionBlockUser = static_cast<OpKind>(78);
inline constexpr auto kOpSessionFirstUse = static_cast<OpKind>(79);
inline constexpr auto kOpSessionDatabase = static_cast<OpKind>(80);

/// A pseudo-user whose mark records when all sessions of a namespace were revoked. It belongs to no
/// slot and exists on every shard.
inline constexpr std::string_view kEveryUser = "";

/// Alternating names and values.
using StringSpan = std::span<const std::string_view>;

/// Why a session ended. The numbers are logged: never reuse one. kReused is a special case of
/// kRevoked. Ops contain kReused and `by`, an encoded Revoker, only for a history or an observer.
enum class SessionEnd : uint8_t {
  kDestroyed = 0,
  kEvicted = 1,
  kRevoked = 2,
  kExpired = 3,
  kReused = 4
};

/// Creates the session `key`, or replaces the given parts of a live one. A new user or a later
/// `auth_at` counts as a login, which ends the grace period of the session's earlier tokens.
///   ns sized | user sized | handle 12 B | created | seen | auth_at | abs_start | idle | abs |
///   version | flags u8 | meta: count, then name and value, both sized | fields: as meta
struct SessionPutOp {
  SessionKey key;
  std::string_view ns;
  std::string_view user;  // empty: anonymous
  SessionHandle handle;
  TimeMs created = 0;
  TimeMs seen = 0;
  TimeMs auth_at = 0;
  TimeMs abs_start = 0;  // the session ends at abs_start + abs_ms at the latest
  TimeMs idle_ms = 0;
  TimeMs abs_ms = 0;
  uint32_t version = 0;
  bool by_put = false;      // the client supplied the token (SESSION.PUT)
  bool has_meta = false;    // false: the session keeps its meta
  bool has_fields = false;  // false: the session keeps its fields
  StringSpan meta;
  StringSpan fields;
  /// Stores the fields in the op's order. Otherwise current and deleted fields keep their place.
  bool orders_fields = false;
};

/// Records a use of a session. Its deadline becomes min(seen + idle, abs).
///   seen | idle
struct SessionSlideOp {
  SessionKey key;
  TimeMs seen = 0;
  TimeMs idle_ms = 0;
};

/// The name of the meta item that holds a session's SessionDevice. Clients can neither see nor set
/// it. It is the first item, and changing it is not a change of the session's version.
inline constexpr std::string_view kDeviceMeta("\0cloakroom:device", 17);

/// Changes fields and meta of a live session.
///   version | deleted: count, names sized | meta, fields: as in SessionPutOp
struct SessionMergeOp {
  SessionKey key;
  uint32_t version = 0;
  StringSpan deleted;
  StringSpan meta;
  StringSpan fields;

  [[nodiscard]] bool sets_device() const { return !meta.empty() && meta[0] == kDeviceMeta; }
};

/// Ends a live session. A tombstone rejects its key until `tombstone_until`.
///   reason u8 | tombstone_until | by sized, unless empty
struct SessionEndOp {
  SessionKey key;
  SessionEnd reason = SessionEnd::kDestroyed;
  TimeMs tombstone_until = 0;
  std::string_view by{};
};

/// Moves a live session from `key` to `next`, and remembers `key` as a rotated token.
///   next 18 B | nonce 16 B | grace_until | tombstone | user sized | seen | auth_at | abs_start |
///   idle | abs | version | flags, if any is set or the nonce is a chosen one
/// The flags are 1 for `disarms`, 2 for `awaits_use` and 4 for `repeats`.
struct SessionRotateOp {
  SessionKey key;
  SessionKey next;
  SessionNonce nonce;
  TimeMs grace_until = 0;   // the old token remains valid until then
  TimeMs tombstone_ms = 0;  // for the oldest rotated token, if the session has too many
  std::string_view user;
  TimeMs seen = 0;
  TimeMs auth_at = 0;
  TimeMs abs_start = 0;
  TimeMs idle_ms = 0;
  TimeMs abs_ms = 0;
  uint32_t version = 0;
  bool disarms = false;     // earlier tokens can no longer end the session: see SessionNonce
  bool awaits_use = false;  // see SessionView
  /// The newest rotated token repeats its rotation. It gets `nonce` and stays the newest, and `key`
  /// is remembered before it, without a successor.
  bool repeats = false;
};

/// Clears SessionView::awaits_use of a live session. The payload is empty.
struct SessionFirstUseOp {
  SessionKey key;
};

/// Logs out a live session and ends the grace period of its earlier tokens. The key continues as an
/// anonymous session with the same fields and meta, created at the record's time.
///   handle 12 B | idle | abs | version
struct SessionLogoutOp {
  SessionKey key;
  SessionHandle handle;
  TimeMs idle_ms = 0;
  TimeMs abs_ms = 0;
  uint32_t version = 0;
};

/// Ends all existing sessions of a user other than `except`, and remembers the time of this
/// revocation (the mark) until `until`. The op's key is the user, or kEveryUser.
///   ns sized | except 18 B, or empty | until | tombstone_until | by sized, unless empty
struct SessionMarkUserOp {
  std::string_view ns;
  std::string_view user;
  bool has_except = false;
  SessionKey except;
  TimeMs until = 0;
  TimeMs tombstone_until = 0;
  std::string_view by{};
  bool blocks = false;  // the user is being blocked; the op's kind is kOpSessionBlockUser
};

/// Enforces the session limit by ending a user's existing sessions that were last used before
/// `seen`, and those last used exactly at `seen` up to `serial`. The op's key is the user.
///   ns sized | seen | serial | tombstone_until
struct SessionTrimUserOp {
  std::string_view ns;
  std::string_view user;
  TimeMs seen = 0;
  uint64_t serial = 0;
  TimeMs tombstone_until = 0;
};

/// Ends all existing sessions of a namespace. The op's key is the namespace.
///   tombstone_until | by sized, unless empty
struct SessionMarkNamespaceOp {
  std::string_view ns;
  TimeMs tombstone_until = 0;
  std::string_view by{};
};

/// Sets the whole policy of a namespace. The op's key is the namespace.
///   the numbers of SessionPolicy in order, then strict_login, ack_timeout, preset and ack;
///   after kReplicas, how many replicas; if there is a quota or a history, the quota's
///   sessions and bytes; the history, if there is one; history_max with all before it, unless
///   it has its default; anon_unread with all before it, unless it is 0; with repeat_rotation, all
///   of them and a 1; with a chosen timeout, all of them, repeat_rotation, and 1 for idle plus 2
///   for abs
struct SessionPolicyOp {
  std::string_view ns;
  SessionPolicy policy;
};

/// Sets the database binding of a namespace. The op's key is the namespace.
///   binding
struct SessionDatabaseOp {
  std::string_view ns;
  DatabaseBinding binding = DatabaseBinding::kPending;
};

void Add(WriteBatch& batch, const SessionPutOp& op);
void Add(WriteBatch& batch, const SessionSlideOp& op);
void Add(WriteBatch& batch, const SessionMergeOp& op);
void Add(WriteBatch& batch, const SessionEndOp& op);
void Add(WriteBatch& batch, const SessionRotateOp& op);
void Add(WriteBatch& batch, const SessionFirstUseOp& op);
void Add(WriteBatch& batch, const SessionLogoutOp& op);
void Add(WriteBatch& batch, const SessionMarkUserOp& op);
void Add(WriteBatch& batch, const SessionTrimUserOp& op);
void Add(WriteBatch& batch, const SessionMarkNamespaceOp& op);
void Add(WriteBatch& batch, const SessionPolicyOp& op);
void Add(WriteBatch& batch, const SessionDatabaseOp& op);

/// Appends the payload of a SessionPolicyOp. Snapshots store policies in the same format.
void AppendPolicy(std::string& out, const SessionPolicy& policy);
/// The inverse of AppendPolicy. Returns false if `bytes` is malformed.
[[nodiscard]] bool ReadPolicy(std::string_view bytes, SessionPolicy& policy);

/// These decode untrusted ops, and return false if the payload is malformed. Views point into the
/// record. Spans point into `strings`, which is overwritten.
[[nodiscard]] bool Decode(const Op& op, SessionPutOp& out, std::vector<std::string_view>& strings);
[[nodiscard]] bool Decode(const Op& op, SessionMergeOp& out,
                          std::vector<std::string_view>& strings);
[[nodiscard]] bool Decode(const Op& op, SessionSlideOp& out);
[[nodiscard]] bool Decode(const Op& op, SessionEndOp& out);
[[nodiscard]] bool Decode(const Op& op, SessionRotateOp& out);
[[nodiscard]] bool Decode(const Op& op, SessionFirstUseOp& out);
[[nodiscard]] bool Decode(const Op& op, SessionLogoutOp& out);
[[nodiscard]] bool Decode(const Op& op, SessionMarkUserOp& out);
[[nodiscard]] bool Decode(const Op& op, SessionTrimUserOp& out);
[[nodiscard]] bool Decode(const Op& op, SessionMarkNamespaceOp& out);
[[nodiscard]] bool Decode(const Op& op, SessionPolicyOp& out);
[[nodiscard]] bool Decode(const Op& op, SessionDatabaseOp& out);

}  // namespace cloakroom
