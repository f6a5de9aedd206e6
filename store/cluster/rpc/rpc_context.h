#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string_view>

#include "store/base/inject_bug.h"
#include "store/base/slot_set.h"
#include "store/cluster/topology/node_message.h"
#include "store/env/clock.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// How long a command waits for another shard.
inline constexpr TimeMs kOtherShardMs = 5000;

/// How a shard finds the others. As it is constructed, the shard has all slots.
struct RpcPeers {
  const SlotSet* own = nullptr;   // see SlotMoves::own
  const SlotSet* held = nullptr;  // see SlotMoves::held
  NodeId node = kNoNode;          // this one
  std::function<const Topology&()> topology{};
  /// Sends a message. It may be lost, late or doubled.
  std::function<void(NodeId to, NodeMessageKind kind, std::string_view payload)> post{};
};

/// What the protocols between shards share.
struct RpcContext {
  Clock& clock;
  Shard& shard;
  RpcPeers peers{};
  uint64_t version = 0;  // of the newest topology
  ShardId shard_id = kNoShard;
  uint64_t epoch = 0;     // in which this node leads a shard among several; 0: it does not
  bool may_write = true;  // false: clients are paused
  /// The clients whose commands can go on, by their ids.
  std::set<uint64_t> woken{};
  /// Publishes a key event of a value that has left or come.
  std::function<void(std::string_view event, uint32_t db, std::string_view key)> notify =
      [](std::string_view, uint32_t, std::string_view) {};

  [[nodiscard]] const Keyspace& keys() const { return shard.keys(); }
  [[nodiscard]] const SessionSpace& sessions() const { return keys().sessions(); }
  /// The primary of the shard that owns a slot, or kNoNode.
  [[nodiscard]] NodeId PrimaryOf(uint32_t slot) const {
    const TopologyShard* const owner = peers.topology().OwnerOf(slot);
    return owner == nullptr ? kNoNode : owner->primary;
  }
  [[nodiscard]] bool Owns(uint32_t slot) const {
    return peers.own == nullptr || (*peers.own)[slot];
  }
  /// Whether the entries of a slot may be read and changed here now.
  [[nodiscard]] bool Serves(uint32_t slot) const {
    return peers.own == nullptr || ((*peers.own)[slot] && !(*peers.held)[slot]);
  }
  /// The gate for writes outside commands: whether a record with `value_bytes` may be logged.
  [[nodiscard]] bool MayLog(uint64_t value_bytes = 0) const {
    const uint64_t bytes = value_bytes + (32 << 10);
    return (may_write || InjectBug(Bug::kLogsWhilePaused)) && shard.durability().CanAccept(bytes) &&
           (shard.HasLogRoom(bytes) || shard.durability().MakeLogRoom(bytes) == LogRoom::kYes);
  }
  /// Hurries all changes so far towards `level`. Returns the record for Shard::HasReached.
  [[nodiscard]] uint64_t Await(AckLevel level, SyncFor waiter = SyncFor::kReply) const {
    if (level == AckLevel::kSafe) shard.HurryToSafe(shard.last_change(), waiter);
    if (level == AckLevel::kReplicas) shard.replica_acks().Await(shard.last_change());
    return shard.last_change();
  }
  /// The `at` of a user who is read now. A replica knows of no revocation after its newest record.
  [[nodiscard]] TimeMs ReadAt() const {
    return ToWall(shard.following() ? shard.newest().time_ms : shard.now(), shard.wall_offset_ms());
  }
  [[nodiscard]] int64_t NowUs() const { return clock.MonotonicUs(); }
  /// When a command that begins to wait now gives up.
  [[nodiscard]] int64_t DeadlineUs() const { return NowUs() + kOtherShardMs * 1000; }
};

/// The error of a command that has waited in vain, and changed nothing.
[[nodiscard]] inline tl::unexpected<Error> OtherShardIsSilent() {
  return Fail(Code::kVerbatim,
              "TRYAGAIN Another shard has not answered within 5 seconds: nothing was changed");
}

}  // namespace cloakroom
