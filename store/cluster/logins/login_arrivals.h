#pragma once

#include <optional>

#include "store/cluster/logins/cross_shard_logins.h"
#include "store/cluster/logins/login_message.h"
#include "store/cluster/rpc/remote_calls.h"
#include "store/op/session_place_op.h"

namespace cloakroom {

/// The destination side of a cross-shard login: accepts or refuses the incoming session, and
/// handles later requests about it.
class LoginArrivals {
 public:
  LoginArrivals(ShardRpc& rpc, CrossShardLogins& logins);

 private:
  [[nodiscard]] bool Handle(const RpcTransport::Message& asked);
  [[nodiscard]] std::optional<LoginAnswer> Do(const LoginMessage& message,
                                              const std::optional<Error>& no_space);
  /// Creates the incoming session. Returns no value if it cannot be accepted yet.
  [[nodiscard]] std::optional<Result<IssuedSession>> Arrive(const LoginMessage& message);
  [[nodiscard]] Result<IssuedSession> Repeat(const LoginMessage& message) const;
  /// End and Reuse return false if the session cannot be ended yet.
  [[nodiscard]] bool Reuse(const LoginMessage& message, LoginAnswer& answer);
  [[nodiscard]] bool End(const LoginMessage& message, LoginAnswer& answer);

  ShardRpc& rpc_;
  Shard& shard_ = rpc_.shard;
  CrossShardLogins& logins_;
  // The changes for the current message, and the level that its answer waits for.
  WriteBatch batch_;
  AckLevel level_{};
};

}  // namespace cloakroom
