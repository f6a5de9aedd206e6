#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "store/cluster/logins/cross_shard_logins.h"
#include "store/cluster/logins/user_checks.h"
#include "store/cluster/logins/user_message.h"
#include "store/cluster/rpc/remote_calls.h"

namespace cloakroom {

/// Answers the UserChecks requests of all shards. Also holds the locks that serialize the logins of
/// each user whose slot this shard owns.
class UserAnswers {
 public:
  UserAnswers(ShardRpc& rpc, CrossShardLogins& logins, UserChecks& checks);

  void OnTopologyChanged() { owners_ = OwnersNumber(rpc_.peers.topology()); }
  /// Called when this node stops being the primary.
  void Stop() {
    locks_.clear();
    last_counts_.clear();
    jobs_.clear();
  }
  /// Grants and expires locks.
  void Step();
  [[nodiscard]] bool idle() const { return locks_.empty(); }

 private:
  using JobId = std::tuple<NodeId, uint64_t, uint64_t>;  // sender, epoch and number
  struct Login {
    RpcTransport::Message asked;
    JobId job;
    bool is_due;  // the login must be answered once it holds the lock
  };
  /// What this shard has done for a job, so that late and duplicate messages change nothing.
  struct Progress {
    uint64_t round = 0;                      // the highest round of the job's counts and evictions
    std::vector<UserAnswer::Session> ended;  // sessions evicted since the job's last count
  };
  struct Lock {
    std::deque<Login> logins;  // queued logins, of which the first holds the lock
    int64_t free_from_us = 0;
  };
  [[nodiscard]] bool Handle(const RpcTransport::Message& asked);
  void Reply(NodeId to, const UserAnswer& answer, AckLevel level = AckLevel::kMemory);
  void TakeForLock(const RpcTransport::Message& asked, const UserMessage& message);
  [[nodiscard]] bool StepLock(Lock& lock);
  [[nodiscard]] UserAnswer AnswerTo(const UserMessage& message) const;
  [[nodiscard]] UserAnswer Check(const UserMessage& message) const;
  [[nodiscard]] bool AwaitsDeparture(const UserMessage& message);
  [[nodiscard]] bool Count(NodeId from, const UserMessage& message);
  [[nodiscard]] bool Resolve(NodeId from, const UserMessage& message);
  [[nodiscard]] bool Evict(NodeId from, const UserMessage& message);

  ShardRpc& rpc_;
  Shard& shard_ = rpc_.shard;
  CrossShardLogins& logins_;
  UserChecks& checks_;
  uint64_t owners_ = 0;
  // The job of the last count, by a hash of namespace and user. It fences evictions.
  std::map<uint64_t, JobId> last_counts_;
  std::map<JobId, Progress> jobs_;
  std::map<std::pair<std::string, std::string>, Lock> locks_;  // locks by namespace and user
};

}  // namespace cloakroom
