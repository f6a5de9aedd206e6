#pragma once

#include <cstdint>
#include <memory>

#include "store/cluster/failover/cluster_member.h"
#include "store/cluster/failover/shard_host.h"
#include "store/cluster/failover/shard_message.h"
#include "store/env/clock.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// A replica's permission to serve session reads. While the lease is valid, the primary confirms no
/// session change that this replica lacks. See store/cluster/failover/PROTOCOL.md.
class ReadLease {
 public:
  static constexpr TimeMs kAskMs = 50;  // interval between requests

  ReadLease(Clock& clock, Scheduler& scheduler, ClusterMember& member, const ShardHost& replica);

  /// Starts or stops asking for the lease, as the newest topology says.
  void OnTopologyChanged() { Ask(); }
  /// Handles a kReadGranted message, which grants the lease or recalls it.
  void OnAnswer(const ShardMessage& answer);
  /// Releases the lease permanently, at shutdown.
  void Withdraw();

  /// Whether the lease is valid, which means that the replica has every confirmed session change
  /// and knows which slots its shard has lost. Reads the clock.
  [[nodiscard]] bool Holds() const;

 private:
  void Ask();
  void Release();
  void Send(bool wants);

  Clock& clock_;
  ClusterMember& member_;
  const ShardHost& replica_;
  std::unique_ptr<Timer> timer_;
  bool has_withdrawn_ = false;

  // The newest request. Its round is the time at which it was sent, by Clock::BootUs.
  NodeId primary_ = kNoNode;  // kNoNode: it was a release
  uint64_t epoch_ = 0;
  uint64_t round_ = 0;
  uint64_t released_round_ = 0;  // grants up to this round are void

  // The grant that ends last.
  ShardEntry grant_;
  uint64_t version_ = 0;  // of the primary's topology
  int64_t until_us_ = 0;
};

}  // namespace cloakroom
