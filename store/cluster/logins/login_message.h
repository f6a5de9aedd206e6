#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/cluster/topology/topology.h"
#include "store/op/session_key.h"
#include "store/operations/sessions/session.h"

namespace cloakroom {

// The messages between the source and the destination of a cross-shard login. See README.md.

struct LoginMessage {
  enum class Operation : uint8_t {
    kArrive = 1,    // create the session
    kRefuse = 2,    // end the session, and refuse its token from now on
    kReuse = 3,     // a client has presented one of the session's rotated tokens
    kEnd = 4,       // a DESTROY named a token whose successor is `next`: see SuccessorSession
    kRepeat = 5,    // return the session, if `next` was rotated to `to`
    kWithdraw = 6,  // like kRefuse, unless the arrival is already final
    kFind = 7,      // read-only: kMade if the session has arrived, else kRefused; not final
  };
  Operation operation{};
  ShardId from = kNoShard;
  uint64_t epoch = 0;   // the sending primary's epoch
  uint64_t number = 0;  // the sender's call number
  SessionKey next;      // the session's token

  std::string_view only_ns{};  // the namespace that kReuse is limited to

  // Fields of kArrive.
  std::string_view user{};
  TimeMs now = 0;                  // the sender's store time, the base of the times in `op`
  std::optional<AuthTime> auth{};  // the authentication time, in the sender's store time
  /// `auth` as the client's wall-clock time, which is unaffected by message latency.
  std::optional<TimeMs> auth_wall{};
  std::optional<SessionCap> cap{};
  std::string_view op{};  // a SessionPlaceOp, optionally followed by a SessionMergeOp

  // kArrive: see ArrivalRequest. kRepeat has `to` and `user`.
  std::optional<SessionKey> to{};
  bool is_login = true;
  std::optional<TimeMs> idle_ms{};
  std::optional<TimeMs> abs_ms{};
  std::vector<SessionHandle> victims{};  // sessions to evict

  /// kEnd, kRepeat: the session must be in one of these namespaces. Empty: any namespace.
  std::vector<std::string> namespaces{};
  Actor actor{};  // who caused the request, for the audit log
};

struct LoginAnswer {
  enum class State : uint8_t {
    kMade = 1,     // the session exists, and survives any failover
    kRefused = 2,  // the session does not exist, and never will
    kEnded = 3,    // the answer to kEnd, and to kReuse if the session is absent
    kFinal = 4,    // kWithdraw came too late
  };
  uint64_t epoch = 0;   // the epoch from the request
  uint64_t number = 0;  // the call number from the request
  State state{};
  /// kMade: the session, with times relative to the answer. `refusal` is empty if the sender asked
  /// for kRefuse or kReuse.
  IssuedSession made{};
  std::optional<Error> refusal{};

  // Fields of kMade under `ack replicas`.
  std::string ns{};
  uint64_t topology = 0;  // from this version on, each in-sync replica has the session

  // Fields of kEnded.
  SessionKey asked{};                     // the token that the request named
  bool has_ended = false;                 // this message ended a session
  std::optional<SessionKey> successor{};  // set if the session has moved on to a third shard
};

[[nodiscard]] std::string Encode(const LoginMessage& message);
[[nodiscard]] std::string Encode(const LoginAnswer& answer);
/// The results point into `bytes`. Malformed input fails with kDamaged.
[[nodiscard]] Result<LoginMessage> DecodeLoginMessage(std::string_view bytes);
[[nodiscard]] Result<LoginAnswer> DecodeLoginAnswer(std::string_view bytes);

}  // namespace cloakroom
