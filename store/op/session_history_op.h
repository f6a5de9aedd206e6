#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "store/op/session_op.h"

namespace cloakroom {

// What is remembered of ended sessions, and the ops that move and erase it. No op makes such a
// record: it follows from the end of the session. Builds without kSessionStores know none of
// it.

inline constexpr auto kOpSessionEnded = static_cast<OpKind>(76);
inline constexpr auto kOpSessionForget = static_cast<OpKind>(77);

/// Why a user's session has ended. The numbers are stored: never reuse one.
enum class EndCause : uint8_t {
  kLogout = 0,
  kRevoked = 1,
  kCap = 2,
  kReuse = 3,
  kIdle = 4,
  kAbsolute = 5,
};

/// The name that clients see.
[[nodiscard]] std::string_view EndCauseName(EndCause cause);

/// The record of an ended session. As an op it adds a record that another shard had.
///   key 18 B | ns sized | user sized | handle 12 B | cause | by sized | created | seen | ended |
///   until | serial | tokens sized | meta sized
struct EndedSession {
  SessionKey key;  // of its last token. The record belongs to that slot
  std::string_view ns;
  std::string_view user;
  SessionHandle handle;
  EndCause cause = EndCause::kLogout;
  std::string_view by;  // kRevoked: the account
  TimeMs created = 0;
  TimeMs seen = 0;
  TimeMs ended = 0;
  TimeMs until = 0;         // when the record is forgotten
  uint64_t serial = 0;      // orders the ends within one millisecond
  std::string_view tokens;  // the keys of earlier tokens that lead to the record
  std::string_view meta;    // names and values in turn, each sized

  /// Newer records are greater. They are also forgotten later, so it makes no difference to the
  /// newest few of a user in which order records come and go.
  [[nodiscard]] auto order() const { return std::tuple(until, ended, serial, handle.bytes); }
  /// Whether `token` leads to the record.
  [[nodiscard]] bool Has(const SessionKey& token) const;
};

/// Erases the records of a user, including those of ended sessions that are not freed yet. The op's
/// key is the user.
///   ns sized | handle 12 B, if only that record is meant
struct SessionForgetOp {
  std::string_view ns;
  std::string_view user;
  std::optional<SessionHandle> handle{};
};

[[nodiscard]] std::string EncodeEnded(const EndedSession& record);
/// Reads what EncodeEnded has made. False: `from` is malformed. Views point into `from`.
[[nodiscard]] bool DecodeEnded(std::string_view from, EndedSession& out);
/// As DecodeEnded, for bytes that are known to be well-formed.
[[nodiscard]] EndedSession ViewEnded(std::string_view from);

void Add(WriteBatch& batch, const EndedSession& op);
void Add(WriteBatch& batch, const SessionForgetOp& op);
/// As those of session_op.h.
[[nodiscard]] bool Decode(const Op& op, EndedSession& out);
[[nodiscard]] bool Decode(const Op& op, SessionForgetOp& out);

}  // namespace cloakroom
