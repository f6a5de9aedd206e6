#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <vector>

#include "redis_compat/command/server_control.h"
#include "redis_compat/connections/client_greeting.h"
#include "redis_compat/forwarding/loopback.h"
#include "redis_compat/forwarding/slot_router.h"
#include "store/env/clock.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Tracks the primary of each shard: whether it is this node, when it last changed, and how to
/// reach it. Also determines whether a failover has lost a client's write.
class Primaries {
 public:
  /// Opens a channel to the primary of `shard`, which passes the stream and the greeting to
  /// Server::AcceptForwarded. Returns nullptr if there is no primary or no link to it.
  using Open = std::function<StreamPtr(ShardId shard, std::string_view greeting)>;
  /// Accepts a channel that this node has opened to itself.
  using Accept = std::function<void(StreamPtr stream, const ClientGreeting& greeting)>;
  /// Whether this node has the record that the primary of `epoch` logged as `sequence`.
  using Keeps = std::function<bool(uint64_t epoch, uint64_t sequence)>;

  static constexpr std::string_view kNoClusterError =
      "CLUSTERDOWN This node belongs to no cluster yet: create one with cloakroom-cli cluster "
      "create, or add the node to one with cluster add";

  /// Initially this node does not consider itself the primary.
  Primaries(Clock& clock, Scheduler& scheduler, const Shard& shard, ServerControl& control,
            const SlotRouter& router, Open open, Accept accept, Keeps keeps);

  /// Called when `shard` has a new primary or none. If it is this node, marks each local client
  /// whose acknowledged writes the shard has lost.
  void OnPrimaryChanged(ShardId shard, bool is_here);
  /// Called when this node moves to another shard. It is no primary until OnPrimaryChanged says so.
  void OnLocalShardChanged() { is_here_ = false; }
  /// Returns the shards that `topology` has removed.
  [[nodiscard]] std::vector<ShardId> OnTopologyChanged(const Topology& topology);

  /// Whether this node is the primary of its shard.
  [[nodiscard]] bool is_here() const { return is_here_; }
  /// Whether this node is the primary and holds the lease.
  [[nodiscard]] bool serves() const;
  /// The shard of which this node was most recently the primary, or kNoShard.
  [[nodiscard]] ShardId led_shard() const { return led_shard_; }
  /// Whether this node belongs to a cluster. If not, there is no primary to wait for.
  [[nodiscard]] bool has_cluster() const;
  [[nodiscard]] bool Knows(ShardId shard) const { return shards_.contains(shard); }
  /// How often the primary of `shard` has changed.
  [[nodiscard]] uint64_t changes(ShardId shard) { return HistoryOf(shard).changes; }
  /// The time since the primary of `shard` last changed, or since this node learned of the shard.
  [[nodiscard]] int64_t SinceChangeUs(ShardId shard) {
    return clock_.MonotonicUs() - HistoryOf(shard).changed_us;
  }
  /// Whether the primary of `shard` reports that its event loop is busy.
  [[nodiscard]] bool IsBusy(ShardId shard) const;
  /// For how long all nodes that could serve `shard` have been silent.
  [[nodiscard]] TimeMs UnreachableMs(ShardId shard) const;
  /// See ClusterControl::HasStalledPrimary.
  [[nodiscard]] bool WasStalledBy(std::string_view request) const;

  /// Returns nullptr if there is no primary or no link to it.
  [[nodiscard]] StreamPtr OpenChannel(ShardId shard, ClientGreeting greeting);
  /// Carries requests that were forwarded before this node became the primary.
  [[nodiscard]] Loopback& loopback() { return loopback_; }

  // Detection of lost writes, for WAIT. The Check functions update `write.loss`.

  /// Merges into `write` the client's local writes from when this node was the primary of `shard`.
  void TakeOwnWrites(ClientState& client, ShardId shard, LastWrite& write) const;
  /// Checks `write` against this node's state. This node must be the primary of the write's shard.
  void CheckOwnWrite(LastWrite& write) const;
  /// Checks a write to a removed shard, and counts it as lost unless it has certainly migrated.
  void CheckWriteToGone(ShardId shard, LastWrite& write) const;
  /// Checks a write that a former primary has confirmed late, if no other node will: that is, if
  /// this node is the primary of `shard`, or the shard was removed.
  void CheckLateWrite(ShardId shard, LastWrite& write) const;

 private:
  struct History {
    uint64_t changes = 0;
    int64_t changed_us = 0;
    bool is_gone = false;
    uint64_t emptied_epoch = 0;  // the last known epoch if the shard had no slots then, else 0
  };

  [[nodiscard]] History& HistoryOf(ShardId shard);
  void BeginLeading();

  Clock& clock_;
  const Shard& shard_;
  ServerControl& control_;
  const SlotRouter& router_;
  const Open open_;
  const Accept accept_;
  const Keeps keeps_;
  Loopback loopback_;
  std::map<ShardId, History> shards_;
  bool is_here_ = false;
  // The shard and epoch that ClientState::Replies::written refers to for local clients.
  ShardId led_shard_ = kNoShard;
  uint64_t led_epoch_ = 0;
};

}  // namespace cloakroom
