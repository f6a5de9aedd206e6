#pragma once

#include <cstdint>
#include <map>

#include "store/base/time.h"
#include "store/cluster/failover/shard_message.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"

namespace cloakroom {

/// A voter's side of leases: it grants them to primaries, and tracks how long each primary has
/// been out of contact. Grants are not persisted, so after a start the voter grants nothing for
/// kGrantMs. PROTOCOL.md has the rules and their reasons.
class LeaseVoter {
 public:
  /// How long a grant lasts. A primary assumes less: see Lease::kHoldMs.
  static constexpr TimeMs kGrantMs = 400;

  explicit LeaseVoter(Clock& clock) : clock_(clock), started_us_(clock.BootUs()) {}

  void OnTopologyChanged(const Topology& newest);

  /// Answers a kLease. `received` is the newest topology that this node has received, chosen or
  /// not.
  [[nodiscard]] ShardMessage Answer(const ShardMessage& request, const Topology& received);
  /// Handles a kEnded, which releases a grant early.
  void Ended(const ShardMessage& message);
  /// Handles a kBusy. One from the current primary restarts QuietMs. It grants nothing.
  void OnBusy(const ShardMessage& notice);
  /// Excludes the last `stall_us` from QuietMs, because this voter could not receive messages.
  void DiscountStall(int64_t stall_us);

  /// The time since the latest of: a grant to or a busy notice from the primary of `shard`, this
  /// node's start, and a change of the shard's epoch, its primary, or the voters.
  [[nodiscard]] TimeMs QuietMs(ShardId shard);

 private:
  struct Grant {
    uint64_t run = 0;    // the process that has the grant
    uint64_t epoch = 0;  // the highest epoch that this voter has granted
    int64_t until_us = 0;
    int64_t quiet_since_us = 0;
    // Values cached from the newest topology.
    uint64_t known_epoch = 0;
    uint64_t known_run = 0;
  };
  [[nodiscard]] Grant& Of(ShardId shard);

  Clock& clock_;
  const int64_t started_us_;
  std::map<ShardId, Grant> grants_;
  uint64_t known_list_ = 0;  // the version that has last changed the voters
};

}  // namespace cloakroom
