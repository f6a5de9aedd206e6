#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "store/cluster/logins/user_message.h"
#include "store/cluster/rpc/remote_calls.h"

namespace cloakroom {

/// Answers what the UserChecks of all shards ask about the sessions of a user. For the users of its
/// own slots it also has one login wait for the other.
class UserAnswers {
 public:
  /// How long a login keeps the lock, or its place in the queue, without asking again.
  static constexpr int64_t kLockUs = 1'000'000;

  explicit UserAnswers(ShardRpc& rpc) : rpc_(rpc) {}

  void OnTopologyChanged() { owners_ = OwnersNumber(rpc_.peers.topology()); }
  /// This node is not the primary any more.
  void Stop() { locks_.clear(); }
  /// The RpcTransport::Handler for messages of the kind kUser.
  [[nodiscard]] bool Handle(const RpcTransport::Message& asked);
  /// Grants and expires locks.
  void Step();
  [[nodiscard]] bool idle() const { return locks_.empty(); }

 private:
  struct Login {
    RpcTransport::Message asked;
    std::pair<uint64_t, uint64_t> job;  // epoch and number
    bool is_due;                        // it gets an answer if it has the lock
  };
  struct Lock {
    std::deque<Login> logins;  // the first one has the lock
    int64_t free_from_us = 0;
  };
  void Reply(NodeId to, const UserAnswer& answer, AckLevel level = AckLevel::kMemory);
  void TakeForLock(const RpcTransport::Message& asked, const UserMessage& message);
  [[nodiscard]] bool StepLock(Lock& lock);
  [[nodiscard]] UserAnswer AnswerTo(const UserMessage& message) const;
  [[nodiscard]] UserAnswer Check(const UserMessage& message) const;
  [[nodiscard]] UserAnswer Count(const UserMessage& message) const;
  [[nodiscard]] bool Evict(NodeId from, const UserMessage& message);

  ShardRpc& rpc_;
  Shard& shard_ = rpc_.shard;
  uint64_t owners_ = 0;
  std::map<std::pair<std::string, std::string>, Lock> locks_;  // by namespace and user
};

}  // namespace cloakroom
