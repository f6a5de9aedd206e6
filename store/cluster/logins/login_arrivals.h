#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "store/cluster/logins/login_message.h"
#include "store/cluster/topology/node_message.h"
#include "store/op/session_place_op.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Takes the sessions of visitors who have logged in at another shard as users of this one.
class LoginArrivals {
 public:
  using Answer = std::function<void(NodeId to, std::string_view payload)>;
  using Asks = std::function<bool(uint32_t slot)>;
  using Admit = std::function<bool(std::string_view ns)>;

  ///   owns    whether the shard owns a slot
  ///   serves  whether clients may use a slot here now
  ///   admit   see ScatteredNamespaces::Admit
  LoginArrivals(Shard& shard, Answer answer, Asks owns, Asks serves, Admit admit)
      : shard_(shard),
        answer_(std::move(answer)),
        owns_(std::move(owns)),
        serves_(std::move(serves)),
        admit_(std::move(admit)) {}

  /// Takes a message of the kind kLogin.
  void OnMessage(const NodeMessage& message);
  /// Does what the messages ask, and answers when no failover can lose it. Called in each turn in
  /// which this node serves and no command is under way.
  ///   safe  up to which record that is so
  void Step(uint64_t safe);
  /// This node does not serve any more.
  void Stop();
  [[nodiscard]] bool idle() const { return queue_.empty() && done_.empty(); }

 private:
  struct Asked {
    NodeId from;
    std::string payload;
  };
  struct Done {
    NodeId from;
    uint64_t record;
    std::string payload;
  };
  [[nodiscard]] std::optional<LoginAnswer> Do(const LoginMessage& message, bool is_full);
  /// No value: the session cannot be taken yet. The sender will ask again.
  [[nodiscard]] std::optional<Result<MintedSession>> Arrive(const LoginMessage& message);
  [[nodiscard]] Result<MintedSession> Repeat(const LoginMessage& message) const;
  /// Returns false if the session cannot be ended yet.
  [[nodiscard]] bool End(const LoginMessage& message, LoginAnswer& answer);

  Shard& shard_;
  const Answer answer_;
  const Asks owns_;
  const Asks serves_;
  const Admit admit_;
  std::deque<Asked> queue_;
  std::deque<Done> done_;
  WriteBatch batch_;
};

}  // namespace cloakroom
