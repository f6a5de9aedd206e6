#include "redis_compat/forwarding/slot_router.h"

#include <utility>

#include "store/cluster/slots/slot_plan.h"

namespace cloakroom {

bool SlotRouter::Learn(const Topology& newest, NodeId self) {
  const TopologyShard* const own = newest.ShardWith(self);
  own_ = own == nullptr ? kNoShard : own->id;
  own_slots_ = SlotsOwnedBy(newest, own_);
  shards_.clear();
  for (const TopologyShard& shard : newest.shards) shards_.push_back(shard.id);
  if (shards_.empty()) shards_ = {0};
  with_slots_.clear();
  for (const SlotRange& range : newest.slots) with_slots_.insert(range.shard);
  keyless_ = HasSlots(local_shard()) || with_slots_.empty() ? local_shard() : *with_slots_.begin();
  splits_ = SplitsTransactions(&newest);
  closes_if_uncertain_ = kCloseIfUncertain.IsOn(&newest);
  const uint64_t before = std::exchange(owners_number_, OwnersNumber(newest));
  const bool has_moved = owners_number_ != before || topology_.friend_slots != newest.friend_slots;
  topology_ = newest;
  if (!has_moved) return false;
  ++moves_;
  owners_[0] = OwnersOf(newest.slots);
  owners_[1] = newest.friend_slots.empty() ? owners_[0] : OwnersOf(newest.friend_slots);
  return true;
}

KeyPlace SlotRouter::Find(const CommandSpec& spec, Args args, const KeyRef& first_key) const {
  if (spec.routing.IsScattered(topology_, args)) return {Route::Kind::kAll, 0};
  return PlaceOf(spec, args, first_key);
}

}  // namespace cloakroom
