#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string_view>

#include "store/cluster/links/node_links.h"
#include "store/cluster/node/primary_link.h"
#include "store/cluster/topology/topology.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// This node's connections to the primaries of all shards, for the clients that it forwards.
class ShardLinks {
 public:
  struct Events {
    /// Called when a link has connected, so that clients can be forwarded again.
    std::function<void()> up;
    /// Called when the primary of `shard` has changed, or a detour to it has ended.
    std::function<void(ShardId shard)> changed;
  };
  ShardLinks(Scheduler& scheduler, NodeLinks& links, Events events)
      : scheduler_(scheduler), links_(links), events_(std::move(events)) {}

  /// Links to each primary except `self`: at once in a full mesh, otherwise on first use.
  void Learn(const Topology& newest, NodeId self);
  /// The link to the primary of `shard`, which must have been in a topology passed to Learn.
  [[nodiscard]] PrimaryLink& To(ShardId shard) const { return *shards_.at(shard).link; }
  [[nodiscard]] bool IsUp(ShardId shard) const {
    const auto found = shards_.find(shard);
    return found != shards_.end() && found->second.link->is_up();
  }
  /// Opens a channel to the primary of `shard`. nullptr: there is no connection to it now.
  [[nodiscard]] StreamPtr Open(ShardId shard, std::string_view greeting);

 private:
  struct Entry {
    NodeId primary = kNoNode;  // may be this node
    std::unique_ptr<PrimaryLink> link;
  };
  Scheduler& scheduler_;
  NodeLinks& links_;
  const Events events_;
  std::map<ShardId, Entry> shards_;
};

}  // namespace cloakroom
