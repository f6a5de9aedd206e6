#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/op/session_key.h"
#include "store/op/session_policy.h"
#include "store/sessions/value/field_names.h"
#include "store/sessions/value/session_shape.h"
#include "store/table/entry.h"

namespace cloakroom {

class CompressedValues;

/// A session's sort key among its user's sessions: last use, then serial (creation order).
using SeenSerial = std::pair<TimeMs, uint64_t>;

/// The value of an entry of type kSession, little-endian:
///
///   0      1
///   +------+-------+---------+--------+---------+-------+---------+-------------+----------------+
///   | flag | shape | version | serial | created | user  | options | meta values | fields' values |
///   +------+-------+---------+--------+---------+-------+---------+-------------+----------------+
///     u8    varint   varint    varint    u40      sized   by flag
///
///   shape    twice the id of a SessionShape; id 0: a sized description precedes the options.
///            Plus 1 if the agent is shared: its number in FieldNames then follows as a varint,
///            and kSharedAgent takes its place among the meta values
///   created  the low bits of a time less than 34 years before the entry's deadline
///   values   see session_text.h
///
/// Each option is present only if its flag is set. Options are in the order of the flags:
///
///   kHandle    handle 12 B               else: derived from the key
///   kSeen      seen u48                  else: deadline - idle
///   kAbsStart  abs_start u48             else: created
///   kAuthAt    auth_at u48               else: abs_start, or 0 if the session is anonymous
///   kRotated   count u8, 18 B a key      the rotated tokens; the count includes kAwaitsUse
///   kVersions  varint                    else: each field has version 1, and none is deleted
///
/// The varint of kVersions is `forgotten` + 2^32 * `logged_out`. With kVersions, the value of each
/// field follows the field's version, a varint.
///
/// Everything before the values is the "head", which is never compressed.
///
/// Most heads take 11 bytes plus the user's name. Extending the idle timeout (a "slide")
/// changes only the entry's deadline, or only `seen` if the session is remembered.
struct SessionView {
  static constexpr uint8_t kByPut = 1;
  /// The user's sessions are ordered by last use, so each slide must update the index.
  static constexpr uint8_t kOrdered = 2;
  static constexpr uint8_t kHandle = 4;
  static constexpr uint8_t kSeen = 8;
  static constexpr uint8_t kAbsStart = 16;
  static constexpr uint8_t kAuthAt = 32;
  static constexpr uint8_t kRotated = 64;
  static constexpr uint8_t kVersions = 128;
  /// The stored form of an empty text.
  static constexpr std::string_view kSharedAgent{"\0", 1};
  /// The bit for `awaits_use` in the count of rotated tokens.
  static constexpr uint8_t kAwaitsUse = 128;

  uint8_t flags = 0;
  /// The token comes from a renewal under `repeat-rotation`, and nobody has presented it yet.
  bool awaits_use = false;
  uint32_t version = 0;
  uint32_t shape = 0;         // 0: the description is stored inline
  uint32_t agent = 0;         // see FieldNames::UseAgent
  uint64_t shape_number = 0;  // SessionShape::number
  uint64_t serial = 0;        // creation order; see Revocation
  TimeMs seen = 0;
  TimeMs created = 0;
  TimeMs idle_ms = 0;
  TimeMs abs_ms = 0;
  uint32_t ns = 0;  // a Namespace's id, local to the process
  std::string_view key;
  std::string_view user;
  const char* own_handle = nullptr;  // nullptr: derived from the key
  const char* own_seen = nullptr;    // nullptr: derived from the entry's deadline
  TimeMs abs_start = 0;
  TimeMs auth_at = 0;
  uint32_t forgotten = 0;    // the latest version among deletions that were dropped
  uint32_t logged_out = 0;   // the version that ended its login; 0: none since the last login
  std::string_view rotated;  // rotated tokens' keys, SessionKey::kBytes each, oldest first
  uint32_t meta_count = 0;
  uint32_t field_count = 0;      // including deleted ones
  std::string_view description;  // of the shape
  const char* names = nullptr;   // in `description`
  const char* values = nullptr;  // in the entry, so they may be compressed
  const char* end = nullptr;     // of the entry
  // Both are nullptr unless the values are compressed.
  const Entry* compressed_entry = nullptr;
  CompressedValues* compressed = nullptr;

  [[nodiscard]] SessionHandle handle() const;
  [[nodiscard]] SeenSerial order() const { return {seen, serial}; }
  [[nodiscard]] bool anonymous() const { return user.empty(); }
  /// Whether it waits for its first read. Until then `seen` is set back before `created`, so that
  /// the session times out early: see store/operations/sessions/unread.h.
  [[nodiscard]] bool unread() const { return seen < created && anonymous(); }
  /// The last recorded use, as clients see it.
  [[nodiscard]] TimeMs last_seen() const { return unread() ? created : seen; }
  /// When its first minute ends.
  [[nodiscard]] TimeMs first_minute_end() const { return created + kMinuteMs; }
  /// Whether it is anonymous and has no recorded use after its first minute, as a crawler's.
  [[nodiscard]] bool unused() const { return UnusedAt(seen); }
  /// Whether it is unused if its last use is at `time`.
  [[nodiscard]] bool UnusedAt(TimeMs time) const {
    return anonymous() && time < first_minute_end();
  }
  [[nodiscard]] TimeMs abs() const { return abs_start + abs_ms; }
  /// The time of the last login, password check or logout.
  [[nodiscard]] TimeMs login_changed_at() const { return std::max(abs_start, auth_at); }
  /// When the session's token times out. The entry of a remembered session may last longer.
  [[nodiscard]] TimeMs deadline() const { return seen + idle_ms < abs() ? seen + idle_ms : abs(); }
  /// The session as clients see it. A remembered one loses its fields when its token times out,
  /// although the primary removes them only a little later.
  [[nodiscard]] SessionView ShownAt(TimeMs now) const {
    SessionView shown = *this;
    if (deadline() <= now) shown.field_count = 0;
    return shown;
  }
  /// Whether a use at `time` with this idle timeout leaves the value and unused() as they are.
  [[nodiscard]] bool SlidesInPlace(TimeMs time, TimeMs idle) const {
    return idle == idle_ms && time >= seen && time + idle <= abs() && (flags & kSeen) == 0 &&
           UnusedAt(time) == unused();
  }
  /// If false, no field is deleted.
  [[nodiscard]] bool may_have_deleted() const { return (flags & kVersions) != 0; }
  [[nodiscard]] size_t rotated_count() const { return rotated.size() / SessionKey::kBytes; }
  [[nodiscard]] SessionKey rotated_key(size_t i) const {
    return SessionKey::FromBytes(rotated.substr(i * SessionKey::kBytes));
  }
};

/// Reads an entry of type kSession. The views point into the entry and into its shape. O(1).
///   compressed  needed only to read the values of a compressed entry
[[nodiscard]] SessionView ViewSession(const Entry& entry, const SessionShapes& shapes,
                                      CompressedValues* compressed = nullptr);

/// The size of the head of the session in `entry`.
[[nodiscard]] inline size_t HeadBytes(const SessionView& session, const Entry& entry) {
  return static_cast<size_t>(session.values - entry.stored().data());
}

/// Appends the `shape` of a session's value, and the number of its agent unless that is 0.
void AppendShapeId(std::string& out, uint32_t shape, uint32_t agent);

/// A session's *body* is what snapshots store of it, and holds nothing that is local to the
/// process: its value from the version on, without a description, and with the agent among the meta
/// values. Returns the body in parts. `value` is that of `session`, which must not be compressed.
[[nodiscard]] std::array<std::string_view, 4> BodyOf(std::string_view value,
                                                     const SessionView& session,
                                                     const FieldNames& names);

/// The validated parts of an untrusted body.
struct SessionBody {
  uint64_t serial = 0;
  std::string_view user;
  std::string_view rotated;  // as in SessionView
  size_t options_at = 0;     // where a description would be
  size_t values_at = 0;
  bool is_logged_out = false;
};
/// Validates a session body with these flags and item counts. nullopt if malformed. O(items).
[[nodiscard]] std::optional<SessionBody> CheckSessionBody(uint8_t flags, std::string_view body,
                                                          uint32_t meta_count,
                                                          uint32_t field_count);

/// Sets or clears the flag kOrdered in place.
void StoreOrdered(Entry& entry, bool ordered);

/// One field or meta item of a session.
struct SessionItem {
  std::string_view name;
  std::string_view value;  // valid during the visit only
  uint32_t version = 0;    // fields only
  bool deleted = false;    // fields only: the field was deleted by `version`
  // The stored forms of name and value. Empty: not stored yet.
  std::string_view stored_name;
  std::string_view stored_value;

  /// The size of name and value, which max-bytes limits. 0: it is deleted, or kDeviceMeta.
  [[nodiscard]] size_t Bytes() const;
};

/// An upper bound for the sum of Bytes() over meta and fields. O(1).
[[nodiscard]] uint64_t ItemBytesBound(const SessionView& session, const Entry& entry);

/// The bytes charged to a session in its namespace: CountedHeadBytes, its names and its stored
/// values, with a shared agent in full. The first byte of a field's version is not charged, so the
/// charge does not grow when a session starts storing versions. O(1) if its shape is shared, else
/// O(names).
[[nodiscard]] uint64_t CountedBytes(const SessionView& session, const Entry& entry,
                                    const SessionShapes& shapes, const FieldNames& names);

// The functions below decompress values into a buffer that all sessions share, so items are
// valid only until another session's items are visited.

/// Visits the meta of a session in the order in which the names were first set.
void ForEachMeta(const SessionView& session, const FieldNames& names,
                 FunctionRef<void(const SessionItem&)> visit);
/// Like ForEachMeta, for the fields. Includes deleted ones.
void ForEachField(const SessionView& session, const FieldNames& names,
                  FunctionRef<void(const SessionItem&)> visit);

/// Like ForEachMeta, but without kDeviceMeta: the meta that clients see.
void ForEachClientMeta(const SessionView& session, const FieldNames& names,
                       FunctionRef<void(const SessionItem&)> visit);
[[nodiscard]] uint32_t CountClientMeta(const SessionView& session, const FieldNames& names);
/// A copy of the meta value with this name, if there is one.
[[nodiscard]] std::optional<std::string> FindMeta(const SessionView& session,
                                                  const FieldNames& names, std::string_view name);
/// The value of kDeviceMeta, or "".
[[nodiscard]] std::string_view DeviceBytes(const SessionView& session, const FieldNames& names);

/// Visit meta or fields without decoding the values: `value` is empty.
void ForEachStoredMeta(const SessionView& session, const FieldNames& names,
                       FunctionRef<void(const SessionItem&)> visit);
void ForEachStoredField(const SessionView& session, const FieldNames& names,
                        FunctionRef<void(const SessionItem&)> visit);

/// Drops the references that a session holds to its shape or names.
void ReleaseShape(const SessionView& session, SessionShapes& shapes, FieldNames& names);
/// Drops all references that an erased session holds.
inline void ReleaseShared(const SessionView& session, SessionShapes& shapes, FieldNames& names) {
  ReleaseShape(session, shapes, names);
  names.ReleaseAgent(session.agent);
}

}  // namespace cloakroom
