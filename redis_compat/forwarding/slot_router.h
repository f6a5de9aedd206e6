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
#include "store/base/check.h"
#include "store/base/position.h"
#include "store/cluster/ring/slot_map.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// Maps slots and commands to shards, using a copy of the topology.
class SlotRouter {
 public:
  /// Adopts a new topology, in which this node is `self`. Returns whether any slot changed owner.
  bool Learn(const Topology& newest, NodeId self);

  /// Whether there are several shards. If not, all commands go to the only shard.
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
  /// The shard that this node belongs to, or kNoShard.
  [[nodiscard]] ShardId own() const { return own_; }
  [[nodiscard]] const SlotSet& own_slots() const { return own_slots_; }
  /// The local shard: own(), or the first shard if this node belongs to none.
  [[nodiscard]] ShardId local_shard() const { return own_ != kNoShard ? own_ : shards_.front(); }
  /// The shard for commands without keys: local_shard(), unless that has no slots. Such a command
  /// may create a session, which needs a slot.
  [[nodiscard]] ShardId keyless() const { return keyless_; }
  /// kNoShard: the slot has no owner.
  [[nodiscard]] ShardId OwnerOf(uint32_t slot) const {
    DCHECK(slot / kSlotCount < owners_.size());
    return owners_[slot / kSlotCount].OwnerOf(static_cast<uint16_t>(slot % kSlotCount));
  }
  /// See OwnersNumber.
  [[nodiscard]] uint64_t owners_number() const { return owners_number_; }
  /// How often slot ownership has changed. 0: no topology is known.
  [[nodiscard]] uint64_t moves() const { return moves_; }
  /// See SplitsTransactions.
  [[nodiscard]] bool splits() const { return splits_; }
  /// Whether kCloseIfUncertain is on and applies to the command. Cloakroom's own commands, whose
  /// names contain a dot, keep the error because their callers handle it.
  [[nodiscard]] bool ClosesIfUncertain(const Command& command) const {
    return closes_if_uncertain_ && command.full_name.find('.') == std::string::npos;
  }
  [[nodiscard]] const TopologySettings& settings() const { return topology_.settings; }

  using Route = KeyPlace;
  /// Like PlaceOf, but returns kAll if the command's namespace is scattered over all shards.
  [[nodiscard]] Route Find(const CommandSpec& spec, Args args, const KeyRef& first_key) const;

 private:
  std::array<SlotMap, 2> owners_;  // the owners of key slots and of friend slots
  std::vector<ShardId> shards_ = {0};
  std::set<ShardId> with_slots_ = {0};
  ShardId own_ = kNoShard;
  ShardId keyless_ = 0;
  uint64_t owners_number_ = 0;
  uint64_t moves_ = 0;
  bool splits_ = false;
  bool closes_if_uncertain_ = false;
  Topology topology_;
  SlotSet own_slots_;
};

}  // namespace cloakroom
