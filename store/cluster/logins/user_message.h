#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/cluster/topology/topology.h"
#include "store/op/session_key.h"
#include "store/sessions/event_observer.h"

namespace cloakroom {

// The messages about a user who has sessions in several shards. See README.md for the rules.

struct UserMessage {
  enum class Operation : uint8_t {
    kCheck = 1,    // report whether the login is revoked, or the user blocked
    kLock = 2,     // like kCheck, but wait until no other login of the user is being counted
    kUnlock = 3,   // the login has ended
    kCount = 4,    // count the user's sessions, and list the least recently seen ones
    kEvict = 5,    // end the sessions with these handles
    kResolve = 6,  // return the successor of the old token `destination`: see SuccessorSession
  };
  Operation operation{};
  uint64_t epoch = 0;   // the requesting primary's epoch
  uint64_t number = 0;  // the requester's job
  uint64_t round = 0;   // the requester's call number
  std::string_view ns{};
  std::string_view user{};
  std::optional<TimeMs> auth_wall{};     // kCheck, kLock: AUTHAT as wall-clock time
  std::vector<SessionHandle> handles{};  // the sessions that kEvict ends
  /// kCount, with Feature::kSessionTransits: see SessionTransits::DelayDepartures.
  std::optional<uint16_t> delay_ms{};
  /// With `delay_ms` and Feature::kTimedOutDevices: list only sessions that GivesWayToLogin.
  bool lists_timed_out = false;
  /// Sent with `delay_ms`, and only by build 8, which evicts before the login: the key under which
  /// the destination will store the session.
  std::optional<SessionKey> destination{};
  /// kEvict, sent only by build 8: the size of the incoming session. Nothing is evicted unless it
  /// will fit the quota. 0: no such check.
  uint64_t added_bytes = 0;
  Actor actor{};  // who caused an eviction, for the audit log
  // The login's age, which replaces `auth_wall` with Feature::kLoginAges.
  std::optional<TimeMs> auth_age_ms{};
};

struct UserAnswer {
  static constexpr size_t kListedMax = 256;
  struct Session {
    SessionHandle handle;
    TimeMs unseen_ms = 0;  // the time since the session's last recorded use
    friend bool operator==(const Session&, const Session&) = default;
  };
  uint64_t epoch = 0;  // copied from the request, like `number` and `round`
  uint64_t number = 0;
  uint64_t round = 0;
  ShardId from = kNoShard;
  uint64_t owners = 0;    // the responder's OwnersNumber
  TimeMs wall = 0;        // the wall-clock time of the answer
  std::string revoked{};  // see refusal()
  uint64_t count = 0;     // kCount: the user's sessions. Other answers: see blocked()
  /// kCount: the least recently seen sessions, in this order. kEvict: those that were ended.
  std::vector<Session> sessions{};
  /// The time since the last session transit, if the request had `delay_ms`.
  std::optional<uint32_t> quiet_us{};
  /// With `quiet_us`: why the message's `destination` would be refused.
  enum class Obstacle : uint8_t { kNone = 0, kNoMemory = 1, kExists = 2 } obstacle{};
  std::optional<SessionKey> successor{};  // the result of kResolve

  /// kCheck, kLock: whether the user is blocked. The wire format has this flag in place of `count`.
  [[nodiscard]] bool blocked() const { return count != 0; }
  void set_blocked(bool is_blocked) { count = is_blocked ? 1 : 0; }
  /// Why the request was refused, if it was. kCheck, kLock: the login precedes a revocation.
  /// kEvict: `added_bytes` would not fit the quota.
  [[nodiscard]] std::optional<std::string_view> refusal() const {
    if (revoked.empty()) return std::nullopt;
    return revoked;
  }
  void set_refusal(const Error& error) { revoked = error.message; }
};

[[nodiscard]] std::string Encode(const UserMessage& message);
[[nodiscard]] std::string Encode(const UserAnswer& answer);
/// The results point into `bytes`. Malformed input fails with kDamaged.
[[nodiscard]] Result<UserMessage> DecodeUserMessage(std::string_view bytes);
[[nodiscard]] Result<UserAnswer> DecodeUserAnswer(std::string_view bytes);

}  // namespace cloakroom
