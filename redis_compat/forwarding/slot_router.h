#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "redis_compat/command/registry.h"
#include "redis_compat/routing/slot_rule.h"
#include "store/base/position.h"
#include "store/cluster/ring/slot_map.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// Knows the owner of each slot, and where a command belongs.
class SlotRouter {
 public:
  /// Learns the newest topology. `self` is this node.
  ///   returns  whether slots have other owners than before
  bool Learn(const Topology& newest, NodeId self);

  /// Whether there are several shards. If not, all commands belong to the one.
  [[nodiscard]] bool has_many() const { return shards_.size() > 1; }
  [[nodiscard]] const std::vector<ShardId>& shards() const { return shards_; }
  [[nodiscard]] bool Has(ShardId shard) const {
    return std::find(shards_.begin(), shards_.end(), shard) != shards_.end();
  }
  /// Whether the shard owns any key slots.
  [[nodiscard]] bool HasSlots(ShardId shard) const { return with_slots_.contains(shard); }
  [[nodiscard]] bool HasAllSlots(ShardId shard) const {
    return with_slots_.size() == 1 && HasSlots(shard);
  }
  /// The shard of which this node has a copy; kNoShard: none.
  [[nodiscard]] ShardId own() const { return own_; }
  [[nodiscard]] const SlotSet& own_slots() const { return own_slots_; }
  /// The own shard. If there is none, the first.
  [[nodiscard]] ShardId home() const { return own_ != kNoShard ? own_ : shards_.front(); }
  /// Where commands go that concern no key: home(), unless that shard has no slots. Such a command
  /// may make a session.
  [[nodiscard]] ShardId keyless() const { return keyless_; }
  /// kNoShard: the slot has no owner.
  [[nodiscard]] ShardId OwnerOf(uint32_t slot) const {
    return owners_[slot / kSlotCount].OwnerOf(static_cast<uint16_t>(slot % kSlotCount));
  }
  /// See OwnersNumber.
  [[nodiscard]] uint64_t owners_number() const { return owners_number_; }
  /// How often slots have got other owners. 0: no topology is known.
  [[nodiscard]] uint64_t moves() const { return moves_; }
  /// See SplitsTransactions.
  [[nodiscard]] bool splits() const { return splits_; }
  [[nodiscard]] const TopologySettings& settings() const { return topology_.settings; }

  using Route = KeyPlace;
  /// As PlaceOf, but it knows which namespaces have sessions in all shards.
  [[nodiscard]] Route Find(const CommandSpec& spec, Args words, const KeyRef& first_key) const;

 private:
  std::array<SlotMap, 2> owners_;  // of key slots, and of friend slots
  std::vector<ShardId> shards_ = {0};
  std::set<ShardId> with_slots_ = {0};
  ShardId own_ = kNoShard;
  ShardId keyless_ = 0;
  uint64_t owners_number_ = 0;
  uint64_t moves_ = 0;
  bool splits_ = false;
  Topology topology_;
  SlotSet own_slots_;
};

}  // namespace cloakroom
