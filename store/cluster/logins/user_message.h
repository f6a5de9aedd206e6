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

namespace cloakroom {

// What shards say to each other about a user who has sessions in several of them. README.md has the
// rules.

struct UserMessage {
  enum class Verb : uint8_t {
    kCheck = 1,    // tell whether the login is revoked
    kLock = 2,     // answer as to kCheck, when no other login of the user is being counted
    kUnlock = 3,   // the login has ended
    kCount = 4,    // count the user's sessions, and list the least recently seen ones
    kEvict = 5,    // end the sessions with these handles
    kResolve = 6,  // name the session of the old token `destination`: see HeirOf
  };
  Verb verb{};
  uint64_t epoch = 0;   // of the primary that asks
  uint64_t number = 0;  // of its job
  uint64_t round = 0;   // of the call
  std::string_view ns{};
  std::string_view user{};
  std::optional<TimeMs> auth_wall{};     // kCheck, kLock: AUTHAT, as the client has given it
  std::vector<SessionHandle> handles{};  // kEvict
  /// kCount, with Feature::kSessionTransits: see SessionTransits::DelayDepartures.
  std::optional<uint16_t> delay_ms{};
  /// With `delay_ms`, only from build 8, which evicts before the login: the key under which the
  /// owner of its slot is to receive the session.
  std::optional<SessionKey> destination{};
  /// kEvict, only from build 8: the size of the session that this shard is to get.
  /// Nothing is evicted unless it will fit the quota. 0: there is no such check.
  uint64_t added_bytes = 0;
};

struct UserAnswer {
  static constexpr size_t kListedMax = 256;
  struct Session {
    SessionHandle handle;
    TimeMs unseen_ms = 0;  // since its last recorded use
    friend bool operator==(const Session&, const Session&) = default;
  };
  uint64_t epoch = 0;  // as in UserMessage, like `number` and `round`
  uint64_t number = 0;
  uint64_t round = 0;
  ShardId from = kNoShard;
  uint64_t owners = 0;    // see OwnersNumber
  TimeMs wall = 0;        // when the answer was made
  std::string revoked{};  // kCheck, kLock, kEvict: why the login is refused; empty: it is not
  uint64_t count = 0;     // kCount
  /// kCount: the least recently seen sessions, in this order. kEvict: those that were ended.
  std::vector<Session> sessions{};
  /// For a message with `delay_ms`: see SessionTransits::QuietUs.
  std::optional<uint32_t> quiet_us{};
  /// With `quiet_us`: why the message's `destination` would be refused.
  enum class Obstacle : uint8_t { kNone = 0, kNoMemory = 1, kExists = 2 } obstacle{};
  std::optional<SessionKey> successor{};  // kResolve
};

[[nodiscard]] std::string Encode(const UserMessage& message);
[[nodiscard]] std::string Encode(const UserAnswer& answer);
/// Read what Encode has made. Views point into `bytes`.
///   errors  kDamaged  the bytes are malformed
[[nodiscard]] Result<UserMessage> DecodeUserMessage(std::string_view bytes);
[[nodiscard]] Result<UserAnswer> DecodeUserAnswer(std::string_view bytes);

}  // namespace cloakroom
