#pragma once

#include <cstdint>
#include <memory>

#include "store/cluster/failover/cluster_member.h"
#include "store/cluster/failover/shard_host.h"
#include "store/cluster/failover/shard_message.h"
#include "store/env/clock.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// A replica's right to answer session reads. While it holds, the primary confirms no change of a
/// session that this replica lacks. store/cluster/failover/PROTOCOL.md has the rules.
class ReadLease {
 public:
  static constexpr TimeMs kAskMs = 50;  // between two requests

  ReadLease(Clock& clock, Scheduler& scheduler, ClusterMember& member, const ShardHost& replica);

  /// Starts or stops asking for the lease, as the newest topology says.
  void OnTopologyChanged() { Ask(); }
  /// Takes a kReadGranted, which grants the lease or recalls it.
  void OnAnswer(const ShardMessage& answer);
  /// Releases the lease for good, because the server shuts down.
  void Withdraw();

  /// Whether the replica has every change of a session that has been confirmed so far, and knows
  /// which slots its shard has lost. Reads the clock.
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
