#include "redis_compat/forwarding/slot_router.h"

#include <algorithm>
#include <map>
#include <utility>

#include "store/base/hash.h"
#include "store/base/inject_bug.h"
#include "store/cluster/slots/slot_plan.h"
#include "store/cluster/topology/features.h"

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
  keyless_ = HasSlots(home()) || with_slots_.empty() ? home() : *with_slots_.begin();
  splits_ = SplitsTransactions(&newest);
  gathers_scans_ = AllSupport(newest, Feature::kScanByUser) && !InjectBug(Bug::kScansByToken);
  settings_ = newest.settings;
  const uint64_t before = std::exchange(owners_number_, OwnersNumber(newest));
  if (owners_number_ == before && friend_slots_ == newest.friend_slots) return false;
  ++moves_;
  friend_slots_ = newest.friend_slots;
  owners_[0] = OwnersOf(newest.slots);
  owners_[1] = friend_slots_.empty() ? owners_[0] : OwnersOf(friend_slots_);
  return true;
}

KeyPlace SlotRouter::Find(const CommandSpec& spec, Args words, const KeyRef& first_key) const {
  if (IsScattered(settings_, spec, words) && (gathers_scans_ || (spec.flags & kHasCursor) == 0))
    return {Route::Kind::kAll, 0};
  return PlaceOf(spec, words, first_key);
}

std::vector<SlotRouter::Part> SlotRouter::Split(const CommandSpec& spec, Args words) {
  std::vector<size_t> keys;
  (void)FindKeys(spec, words, keys);
  std::vector<Part> parts;
  if (spec.merge == ReplyMerge::kCardinality) {
    for (const size_t key : keys) parts.push_back({SlotOf(words[key]), {"GET", words[key]}, {}});
    return parts;
  }
  const auto step = static_cast<size_t>(std::max(spec.keys.step, 1));
  const size_t end = keys.back() + step;  // further words concern all keys
  const auto add = [&](uint32_t slot, std::vector<size_t> its_keys) -> Part& {
    Part& part = parts.emplace_back();
    part.slot = slot;
    part.words.reserve(words.size() - (keys.size() - its_keys.size()) * step);
    for (size_t i = 0; i < keys.front(); ++i) part.words.push_back(words[i]);
    for (const size_t key : its_keys)
      for (size_t i = 0; i < step; ++i) part.words.push_back(words[keys[key] + i]);
    for (size_t i = end; i < words.size(); ++i) part.words.push_back(words[i]);
    part.keys = std::move(its_keys);
    return part;
  };
  if ((spec.flags & kOfUserAnywhere) != 0) {  // a count precedes the users, and each gets a part
    for (size_t i = 0; i < keys.size(); ++i)
      add(SlotOf(words[keys[i]]), {i}).words[keys.front() - 1] = "1";
    return parts;
  }
  std::map<uint32_t, std::vector<size_t>> by_slot;  // places in `keys`
  for (size_t i = 0; i < keys.size(); ++i) by_slot[SlotOf(words[keys[i]])].push_back(i);
  for (auto& [slot, its_keys] : by_slot) add(slot, std::move(its_keys));
  return parts;
}

}  // namespace cloakroom
