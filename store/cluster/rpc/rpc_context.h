#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string_view>

#include "store/base/inject_bug.h"
#include "store/base/slot_set.h"
#include "store/cluster/rpc/wind_down.h"
#include "store/cluster/topology/node_message.h"
#include "store/env/clock.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// How long a command waits for another shard.
inline constexpr TimeMs kOtherShardMs = 5000;

/// A shard's view of the cluster. With the default values, the shard owns all slots.
struct RpcPeers {
  const SlotSet* own = nullptr;   // see SlotMoves::own
  const SlotSet* held = nullptr;  // see SlotMoves::held
  NodeId node = kNoNode;          // this node
  std::function<const Topology&()> topology{};
  /// Sends a message, which may be lost, delayed or duplicated.
  std::function<void(NodeId to, NodeMessageKind kind, std::string_view payload)> post{};
};

/// State shared by the cross-shard protocols.
struct RpcContext {
  Clock& clock;
  Shard& shard;
  RpcPeers peers{};
  uint64_t version = 0;  // of the newest topology
  ShardId shard_id = kNoShard;
  uint64_t epoch = 0;     // in which this node is a primary of a sharded cluster; 0: it is not
  bool may_write = true;  // false: clients are paused
  /// The server is stopping, and its log takes no more records.
  bool is_log_closed = false;
  /// The ids of the clients whose suspended commands can resume.
  std::set<uint64_t> woken{};
  WindDown wind_down{};
  /// Publishes the keyspace event for a value that has moved to or from this shard.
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
  /// Whether this shard may currently read and write a slot: it is owned, and not held.
  [[nodiscard]] bool Serves(uint32_t slot) const {
    return peers.own == nullptr || ((*peers.own)[slot] && !(*peers.held)[slot]);
  }
  /// The gate for writes outside commands: whether a record with `value_bytes` may be logged.
  [[nodiscard]] bool MayLog(uint64_t value_bytes = 0, LogUse use = LogUse::kOrdinary) const {
    if (is_log_closed) return false;
    const uint64_t bytes = value_bytes + (32 << 10);
    return (may_write || InjectBug(Bug::kLogsWhilePaused)) &&
           shard.durability().CanAccept(bytes, use) &&
           (shard.HasLogSpace(bytes, use) ||
            shard.durability().ReserveLogSpace(bytes) == LogSpace::kYes);
  }
  /// Expedites all changes so far to `level`. Returns the record to pass to Shard::HasReached.
  [[nodiscard]] uint64_t Await(AckLevel level, SyncFor waiter = SyncFor::kReply) const {
    if (level == AckLevel::kSafe) shard.ExpediteSafe(shard.last_change(), waiter);
    if (level == AckLevel::kReplicas) shard.replica_acks().Await(shard.last_change());
    return shard.last_change();
  }
  /// The `at` time to report for a user read now. A replica uses the time of its newest record,
  /// because it knows of no later revocation.
  [[nodiscard]] TimeMs ReadAt() const {
    return ToWall(shard.following() ? shard.newest().time_ms : shard.now(), shard.wall_offset_ms());
  }
  [[nodiscard]] int64_t NowUs() const { return clock.MonotonicUs(); }
  /// The deadline for a command that starts to wait now.
  [[nodiscard]] int64_t DeadlineUs() const { return NowUs() + kOtherShardMs * 1000; }
};

/// The error for a login that would move its session to a shard that refuses writes.
[[nodiscard]] inline tl::unexpected<Error> ShardDiskIsFull() {
  return Fail(Code::kVerbatim, "MISCONF The disk of the session's new shard is full or failing");
}

/// The error for a command that timed out on another shard and changed nothing.
[[nodiscard]] inline tl::unexpected<Error> OtherShardUnreachable() {
  return Fail(Code::kVerbatim,
              "TRYAGAIN Another shard has not answered within 5 seconds: nothing was changed");
}

}  // namespace cloakroom
