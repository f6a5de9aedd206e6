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

/// What this node knows of the primaries of the shards: whether it is one, when each has changed,
/// and how to reach it. From that it tells whether a change of primaries has lost a client's write.
class Primaries {
 public:
  /// Opens a channel to the primary of `shard`. The other node gives the stream to
  /// Server::AcceptForwarded, with the greeting. Returns nullptr if there is no primary now, or no
  /// link to it.
  using Open = std::function<StreamPtr(ShardId shard, std::string_view greeting)>;
  /// Accepts a channel that this node has opened to itself.
  using Accept = std::function<void(StreamPtr stream, const ClientGreeting& greeting)>;
  /// Whether this node has a record as the primary of `epoch` had it.
  using Keeps = std::function<bool(uint64_t epoch, uint64_t sequence)>;

  static constexpr std::string_view kNoClusterError =
      "CLUSTERDOWN This node belongs to no cluster yet: create one with cloakroom-cli cluster "
      "create, or add the node to one with cluster add";

  /// At first, another node is taken for the primary.
  Primaries(Clock& clock, Scheduler& scheduler, const Shard& shard, ServerControl& control,
            const SlotRouter& router, Open open, Accept accept, Keeps keeps);

  /// Called when `shard` has another primary, or none. If that is this node, notes in each of its
  /// clients whether the shard has lost the client's writes since they were answered.
  void OnPrimaryChanged(ShardId shard, bool is_here);
  /// Called when this node belongs to another shard. The node will say when it serves again.
  void OnHomeChanged() { is_here_ = false; }
  /// Returns the shards that have just gone.
  [[nodiscard]] std::vector<ShardId> OnTopologyChanged(const Topology& topology);

  /// Whether this node is the primary of its shard.
  [[nodiscard]] bool is_here() const { return is_here_; }
  /// Whether it also holds the lease.
  [[nodiscard]] bool serves() const;
  /// The shard whose primary this node was last; kNoShard: none.
  [[nodiscard]] ShardId led_shard() const { return led_shard_; }
  /// Whether this node belongs to a cluster. If not, there is no primary to wait for.
  [[nodiscard]] bool has_cluster() const;
  [[nodiscard]] bool Knows(ShardId shard) const { return shards_.contains(shard); }
  /// How often the primary of `shard` has changed.
  [[nodiscard]] uint64_t changes(ShardId shard) { return HistoryOf(shard).changes; }
  /// How long ago the primary of `shard` changed last, or this node first heard of the shard.
  [[nodiscard]] int64_t SinceChangeUs(ShardId shard) {
    return clock_.MonotonicUs() - HistoryOf(shard).changed_us;
  }
  /// Whether the primary of `shard` reports that its loop is busy.
  [[nodiscard]] bool IsBusy(ShardId shard) const;
  /// See ClusterControl::HasStalledPrimary.
  [[nodiscard]] bool WasStalledBy(std::string_view request) const;

  /// nullptr: there is no primary now, or no link to it.
  [[nodiscard]] StreamPtr OpenChannel(ShardId shard, ClientGreeting greeting);
  /// Carries requests that were forwarded before this node became the primary.
  [[nodiscard]] Loopback& loopback() { return loopback_; }

  // Lost writes: see WAIT.

  /// Adds to `write` what the client has written here while this node was the primary of `shard`.
  void TakeOwnWrites(ClientState& client, ShardId shard, LastWrite& write) const;
  /// Notes in `write` if it is lost. This node is the primary of its shard.
  void CheckOwnWrite(LastWrite& write) const;
  /// Notes in `write` if it may be lost, because `shard` is gone.
  void CheckWriteToGone(ShardId shard, LastWrite& write) const;
  /// Notes in `write` if it is lost, provided that no other node will: this one is the primary of
  /// `shard`, or the shard is gone.
  void CheckLateWrite(ShardId shard, LastWrite& write) const;

 private:
  struct History {
    uint64_t changes = 0;    // see changes()
    int64_t changed_us = 0;  // see SinceChangeUs()
    bool is_gone = false;
    uint64_t emptied_epoch = 0;  // in which it was last seen, if it had no slots then; else 0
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
  // The role in which this node has executed the writes that ClientState::Replies::written tells
  // of.
  ShardId led_shard_ = kNoShard;
  uint64_t led_epoch_ = 0;
};

}  // namespace cloakroom
