#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "store/op/session_op.h"

namespace cloakroom {

// The history of ended sessions, and the ops that migrate and erase it. Ending a session creates
// its history record implicitly, without an op.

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
  kBlocked = 6,
};

/// The order in which history records give way when memory is short.
enum class HistoryRank : uint8_t {
  kOrdinary,    // expiries, logouts and gaps
  kRevocation,  // all other causes: stores read these records to keep remembered devices out
  kLoss,        // never dropped: see EndedSession::is_loss
};
inline constexpr size_t kHistoryRanks = 3;

/// The name that clients see.
[[nodiscard]] std::string_view EndCauseName(EndCause cause);

/// The history record of an ended session. As an op, it imports a record from another shard.
///   key 18 B | ns sized | user sized | handle 12 B | cause | by sized | created | seen | ended |
///   until | serial | tokens sized | meta sized
struct EndedSession {
  SessionKey key;  // of its last token; determines the record's slot
  std::string_view ns;
  std::string_view user;
  SessionHandle handle;
  EndCause cause = EndCause::kLogout;
  std::string_view by;  // an encoded Revoker; it has an account for kRevoked and kBlocked
  TimeMs created = 0;
  TimeMs seen = 0;
  TimeMs ended = 0;
  TimeMs until = 0;         // when the record expires
  uint64_t serial = 0;      // orders sessions that end in the same millisecond
  std::string_view tokens;  // keys of earlier tokens that also resolve to this record
  std::string_view meta;    // alternating names and values, each sized

  /// A *gap* stands for the user's records that the limit has dropped. It is the oldest record, has
  /// no details, and expires when the newest dropped record would have.
  [[nodiscard]] bool is_gap() const { return handle == SessionHandle(); }
  /// The gap that replaces this record and all older ones.
  [[nodiscard]] EndedSession AsGap() const;

  /// A *loss* stands for all records that a namespace has dropped to free memory. It is a gap with
  /// an empty `ns` and with the namespace as its `user`, which is stored but never listed.
  /// It concerns all slots.
  [[nodiscard]] bool is_loss() const { return ns.empty(); }
  /// The loss that remains when this record is dropped.
  [[nodiscard]] EndedSession AsLoss() const;
  [[nodiscard]] HistoryRank rank() const;

  /// Newer records compare greater. They also expire later, so a user's newest records do not
  /// depend on the order in which records are added and removed.
  [[nodiscard]] auto order() const {
    return std::tuple(until, ended, serial, !is_gap(), handle.bytes);
  }
  /// Whether `token` resolves to this record.
  [[nodiscard]] bool Has(const SessionKey& token) const;
};

/// Erases a user's history, including ended sessions not yet freed. The op's key is the user.
///   ns sized | handle 12 B, to erase only that record
struct SessionForgetOp {
  std::string_view ns;
  std::string_view user;
  std::optional<SessionHandle> handle{};
};

[[nodiscard]] std::string EncodeEnded(const EndedSession& record);
/// The inverse of EncodeEnded. Returns false if `from` is malformed. Views point into `from`.
[[nodiscard]] bool DecodeEnded(std::string_view from, EndedSession& out);
/// Like DecodeEnded, for input that is known to be well-formed.
[[nodiscard]] EndedSession ViewEnded(std::string_view from);

void Add(WriteBatch& batch, const EndedSession& op);
void Add(WriteBatch& batch, const SessionForgetOp& op);
/// See Decode in session_op.h.
[[nodiscard]] bool Decode(const Op& op, EndedSession& out);
[[nodiscard]] bool Decode(const Op& op, SessionForgetOp& out);

}  // namespace cloakroom
