#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/cluster/logins/user_message.h"
#include "store/cluster/topology/node_message.h"
#include "store/env/clock.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Answers what the UserChecks of all shards ask about the sessions of a user. For the users of its
/// own slots it also has one login wait for the other.
class UserAnswers {
 public:
  /// How long a login keeps the lock, or its place in the queue, without asking again.
  static constexpr int64_t kLockUs = 1'000'000;

  using Send = std::function<void(NodeId to, std::string_view payload)>;
  UserAnswers(Clock& clock, Shard& shard, Send send)
      : clock_(clock), shard_(shard), send_(std::move(send)) {}

  /// This node serves `shard`, and `owners` names the owners of all slots.
  void OnTopologyChanged(ShardId shard, uint64_t owners);
  /// This node is not the primary any more.
  void Stop();
  /// Takes a message of the kind kUser.
  void OnMessage(const NodeMessage& message);
  /// Does what is due. Called in each turn in which this node serves and no command is under way.
  ///   safe  up to which record no failover can lose anything
  void Step(uint64_t safe);
  /// Whether Step has something to do at once.
  [[nodiscard]] bool is_asked() const { return !queue_.empty(); }
  [[nodiscard]] bool idle() const { return queue_.empty() && done_.empty() && locks_.empty(); }

 private:
  struct Asked {
    NodeId from;
    std::string payload;
  };
  struct Done {
    NodeId from;
    uint64_t record;  // that must be safe before the answer leaves
    std::string payload;
  };
  struct Login {
    Asked asked;
    std::pair<uint64_t, uint64_t> job;  // epoch and number
    int64_t heard_us;
    bool is_due;  // it gets an answer if it has the lock
  };
  struct Lock {
    std::deque<Login> logins;  // the first one has the lock
    int64_t free_from_us = 0;
  };
  void Take(const Asked& asked);
  void TakeForLock(const Asked& asked, const UserMessage& message);
  [[nodiscard]] bool StepLock(Lock& lock);
  [[nodiscard]] UserAnswer AnswerTo(const UserMessage& message) const;
  [[nodiscard]] UserAnswer Check(const UserMessage& message) const;
  [[nodiscard]] UserAnswer Count(const UserMessage& message) const;
  [[nodiscard]] std::optional<UserAnswer> Evict(const UserMessage& message);

  Clock& clock_;
  Shard& shard_;
  const Send send_;
  ShardId self_ = kNoShard;
  uint64_t owners_ = 0;
  std::vector<Asked> queue_;
  std::deque<Done> done_;
  std::map<std::pair<std::string, std::string>, Lock> locks_;  // by namespace and user
  WriteBatch batch_;
};

}  // namespace cloakroom
