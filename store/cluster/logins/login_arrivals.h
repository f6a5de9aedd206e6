#pragma once

#include <functional>
#include <optional>
#include <string_view>
#include <utility>

#include "store/cluster/logins/login_message.h"
#include "store/cluster/rpc/remote_calls.h"
#include "store/op/session_place_op.h"

namespace cloakroom {

/// Takes the sessions of visitors who have logged in at another shard as users of this one.
class LoginArrivals {
 public:
  using Admit = std::function<bool(std::string_view ns)>;

  ///   admit  see ScatteredNamespaces::Admit
  LoginArrivals(ShardRpc& rpc, Admit admit) : rpc_(rpc), admit_(std::move(admit)) {}

  /// The RpcTransport::Handler for messages of the kind kLogin.
  [[nodiscard]] bool Handle(const RpcTransport::Message& asked);

 private:
  [[nodiscard]] std::optional<LoginAnswer> Do(const LoginMessage& message, bool is_full);
  /// No value: the session cannot be taken yet.
  [[nodiscard]] std::optional<Result<MintedSession>> Arrive(const LoginMessage& message);
  [[nodiscard]] Result<MintedSession> Repeat(const LoginMessage& message) const;
  /// Returns false if the session cannot be ended yet.
  [[nodiscard]] bool End(const LoginMessage& message, LoginAnswer& answer);

  ShardRpc& rpc_;
  Shard& shard_ = rpc_.shard;
  const Admit admit_;
  WriteBatch batch_;
};

}  // namespace cloakroom
