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
  /// kCount: see SessionTransits::DelayDepartures.
  std::optional<uint16_t> delay_ms{};
  /// With `delay_ms`: list only sessions that GivesWayToLogin.
  bool lists_timed_out = false;
  std::optional<SessionKey> destination{};  // kResolve
  Actor actor{};                            // who caused an eviction, for the audit log
  // The login's age, which replaces `auth_wall` after AUTHAGE.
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
  std::optional<SessionKey> successor{};  // the result of kResolve

  /// kCheck, kLock: whether the user is blocked. The wire format has this flag in place of `count`.
  [[nodiscard]] bool blocked() const { return count != 0; }
  void set_blocked(bool is_blocked) { count = is_blocked ? 1 : 0; }
  /// Why the request was refused, if it was. kCheck, kLock: the login precedes a revocation.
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
