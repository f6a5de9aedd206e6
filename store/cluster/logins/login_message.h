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

// What two shards say to each other about the login of a visitor whose user belongs to the other
// one. README.md has the rules.

struct LoginMessage {
  enum class Verb : uint8_t {
    kArrive = 1,  // make the session
    kRefuse = 2,  // end the session, and refuse its token from now on
    kReuse = 3,   // somebody has shown a token that the session had before
    // With Feature::kSessionStores.
    kEnd = 4,     // a DESTROY has named a token whose heir is `next`: see HeirOf
    kRepeat = 5,  // tell of the session, if `next` has been rotated to `to`
    // With Feature::kSessionTransits.
    kWithdraw = 6,  // kRefuse, unless IsArrivalFinal
    kFind = 7,      // only reads: kMade if the session has arrived, else kRefused, neither for good
  };
  Verb verb{};
  ShardId from = kNoShard;
  uint64_t epoch = 0;   // of the primary that sends
  uint64_t number = 0;  // that of the sender's call
  SessionKey next;      // the session's token

  std::string_view only_ns{};  // kReuse, for build 4 and later: see SessionSpace::Reuse

  // kArrive.
  std::string_view user{};
  TimeMs now = 0;                  // the sender's store time, to which the times in `op` belong
  std::optional<AuthTime> auth{};  // by the sender's store time
  /// `auth`, as the client has given it. With it, the time that the message takes does not count.
  std::optional<TimeMs> auth_wall{};
  std::optional<SessionCap> cap{};
  std::string_view op{};  // a SessionPlaceOp, and perhaps a SessionMergeOp that is to follow

  // kArrive, with Feature::kSessionStores: see ArrivalRequest. kRepeat has `to` and `user`.
  std::optional<SessionKey> to{};
  bool is_login = true;
  bool knows_revocation = false;
  std::optional<TimeMs> idle_ms{};
  std::optional<TimeMs> abs_ms{};

  /// kEnd, kRepeat: the session must be of one of these namespaces. Empty: of any.
  std::vector<std::string> namespaces{};
};

struct LoginAnswer {
  enum class State : uint8_t {
    kMade = 1,     // the session is there, and no failover can lose it
    kRefused = 2,  // it is not there, and will never be
    kEnded = 3,    // the answer to kEnd, and to kReuse if the session is not there
    kFinal = 4,    // kWithdraw has come too late
  };
  uint64_t epoch = 0;   // as in LoginMessage
  uint64_t number = 0;  // as in LoginMessage
  State state{};
  /// kMade: times count from the answer. No failure: the sender has asked for kRefuse or kReuse.
  MintedSession made{};
  std::optional<Error> refusal{};

  // kMade under `ack replicas`, with Feature::kSessionTransits.
  std::string ns{};
  uint64_t topology = 0;  // from this version on, each in-sync replica has the session

  // kEnded.
  SessionKey asked{};                // LoginMessage::next
  bool has_ended = false;            // a session, by this message
  std::optional<SessionKey> heir{};  // the session has gone on to yet another shard
};

[[nodiscard]] std::string Encode(const LoginMessage& message);
[[nodiscard]] std::string Encode(const LoginAnswer& answer);
/// Read what Encode has made. Views point into `bytes`.
///   errors  kDamaged  the bytes are malformed
[[nodiscard]] Result<LoginMessage> DecodeLoginMessage(std::string_view bytes);
[[nodiscard]] Result<LoginAnswer> DecodeLoginAnswer(std::string_view bytes);

}  // namespace cloakroom
