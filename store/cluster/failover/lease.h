#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "store/base/time.h"
#include "store/cluster/failover/lease_voter.h"
#include "store/cluster/failover/shard_message.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// A primary's permission to serve. It is short, and a quorum of voters must keep renewing it, so
/// a partitioned primary stops before its successor can start. PROTOCOL.md has the rules.
class Lease {
 public:
  static constexpr TimeMs kAskMs = 100;  // the interval between lease requests
  /// How long a lease holds by the clock of the primary. Voters wait for LeaseVoter::kGrantMs,
  /// because time services may run one clock 8 % fast and another one 8 % slow.
  static constexpr TimeMs kHoldMs = 330;
  /// How long an expired lease may still be renewed without interrupting clients.
  static constexpr TimeMs kRenewMs = 500;
  static constexpr TimeMs kCurrentMs = 1000;

  struct Events {
    /// Sends a message to a voter, which may be this node.
    std::function<void(NodeId voter, const ShardMessage& message)> send;
    /// Called when voters report a newer topology, which this node must fetch or finish.
    std::function<void()> refresh;
    /// Called when a lease is granted after a time without one.
    std::function<void(ShardId shard)> gained;
  };
  /// `run` is the random id of this process.
  Lease(Clock& clock, Scheduler& scheduler, uint64_t run, Events events);

  void OnTopologyChanged(const Topology& newest);

  /// Starts requesting the lease of `shard`, whose primary this process is in `epoch`.
  void Begin(ShardId shard, uint64_t epoch);
  /// Releases the lease permanently. The caller must have stopped serving.
  void End(ShardId shard);
  /// While replicas hold read leases, End does not notify the voters, so their grants must expire.
  void set_has_readers(bool has_readers) { has_readers_ = has_readers; }

  /// Whether this process may serve `shard` now. Reads the clock.
  [[nodiscard]] bool Holds(ShardId shard) const;

  /// When the lease ends, by Clock::BootUs. Precondition: Holds(shard).
  [[nodiscard]] int64_t UntilUs(ShardId shard) const { return shards_.at(shard).until_us; }

  [[nodiscard]] bool WasHeld(ShardId shard, TimeMs span_ms) const;

  /// Whether this process knows every topology that was chosen more than kCurrentMs ago. That is
  /// so if a quorum has granted a lease since then without reporting a newer topology.
  [[nodiscard]] bool KnowsNewestTopology() const;

  void Answered(NodeId voter, const ShardMessage& answer);

 private:
  struct Held {
    uint64_t epoch = 0;
    int64_t until_us = 0;
  };
  /// One request to all voters. Only grants of the same round count towards a quorum.
  struct Round {
    uint64_t number = 0;
    int64_t began_us = 0;
    std::vector<NodeId> voters{};
    std::map<ShardId, std::vector<NodeId>> granted{};
    std::vector<NodeId> current{};  // voters that have granted, and know no newer topology
  };

  void Ask();

  Clock& clock_;
  const uint64_t run_;
  const Events events_;
  std::unique_ptr<Timer> timer_;
  std::map<ShardId, Held> shards_;
  bool has_readers_ = false;

  // Values cached from the newest topology.
  uint64_t version_ = 0;
  uint64_t list_ = 0;
  std::vector<NodeId> voters_;
  int64_t list_since_us_ = 0;

  uint64_t round_ = 0;
  std::array<Round, 4> rounds_;   // a distant voter may answer after the next request
  uint64_t needed_version_ = 0;   // the newest version that a voter knows and this node must fetch
  int64_t current_until_us_ = 0;  // KnowsNewestTopology is true until this time
};

}  // namespace cloakroom
