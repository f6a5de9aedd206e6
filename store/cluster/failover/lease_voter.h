#pragma once

#include <cstdint>
#include <map>

#include "store/base/time.h"
#include "store/cluster/failover/shard_message.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"

namespace cloakroom {

/// A voter's part in leases: it grants them to the primaries of shards, and knows for how long it
/// has heard of none. PROTOCOL.md has the rules, and why they are as they are. Nothing here is on
/// disk. So after a start the voter grants nothing until every earlier grant is over.
class LeaseVoter {
 public:
  /// How long an ordinary grant holds. A primary counts with less: see Lease::kHoldMs.
  static constexpr TimeMs kGrantMs = 400;
  /// The longest grant that a primary can ask for. Long grants stand in for busy notices if the
  /// primary or the voter is older than build 8.
  static constexpr TimeMs kLongGrantMs = 10'000;

  explicit LeaseVoter(Clock& clock) : clock_(clock), started_us_(clock.BootUs()) {}

  /// Notes the newest topology.
  void OnTopologyChanged(const Topology& newest);

  /// Answers a kLease. `heard` is the newest document that this node has heard of, chosen or not.
  [[nodiscard]] ShardMessage Answer(const ShardMessage& request, const Topology& heard);
  /// Takes a kEnded.
  void Ended(const ShardMessage& message);
  /// Takes a kBusy. It restarts QuietMs if it is from the current primary, and grants nothing.
  void OnBusy(const ShardMessage& notice);
  /// Leaves the last `stall_us` out of QuietMs, because this voter could hear nobody.
  void DiscountStall(int64_t stall_us);

  /// For how long there was no grant to or notice from a primary of `shard`, no start of this node,
  /// and no change of the shard's epoch or primary, or of the voters.
  [[nodiscard]] TimeMs QuietMs(ShardId shard);

 private:
  struct Grant {
    uint64_t run = 0;    // the process that has the grant
    uint64_t epoch = 0;  // the highest for which this voter has granted anything
    int64_t until_us = 0;
    int64_t quiet_since_us = 0;
    // From the newest topology.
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
