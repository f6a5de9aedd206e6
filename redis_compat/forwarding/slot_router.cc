#include "redis_compat/forwarding/slot_router.h"

#include <algorithm>
#include <map>
#include <utility>

#include "store/base/hash.h"
#include "store/cluster/slots/slot_plan.h"

namespace cloakroom {
namespace {

using Route = SlotRouter::Route;

// A cursor of a scan, below 2^53, begins with the slot at which it continues.
constexpr unsigned kSlotOfCursorShift = 39;

/// Where a scan continues. SCAN has its cursor first, others have it behind the word CURSOR.
uint32_t SlotOfCursor(const CommandSpec& spec, Args words) {
  int64_t cursor = 0;
  if ((spec.flags & kCursorFirst) != 0 && words.size() > 1) (void)ParseInteger(words[1], cursor);
  for (size_t i = 2; (spec.flags & kCursorFirst) == 0 && i + 1 < words.size(); ++i)
    if (words.Is(i, "CURSOR")) (void)ParseInteger(words[i + 1], cursor);
  const uint64_t slot = static_cast<uint64_t>(cursor) >> kSlotOfCursorShift;
  const uint32_t first = (spec.flags & kFriendSlots) != 0 ? kSlotCount : 0;
  return first + (slot < kSlotCount ? static_cast<uint32_t>(slot) : 0);
}

}  // namespace

bool SlotRouter::Learn(const Topology& newest, NodeId self) {
  const TopologyShard* const own = newest.ShardWith(self);
  own_ = own == nullptr ? kNoShard : own->id;
  shards_.clear();
  for (const TopologyShard& shard : newest.shards) shards_.push_back(shard.id);
  if (shards_.empty()) shards_ = {0};
  with_slots_.clear();
  for (const SlotRange& range : newest.slots) with_slots_.insert(range.shard);
  keyless_ = HasSlots(home()) || with_slots_.empty() ? home() : *with_slots_.begin();
  scattered_.clear();
  scattered_history_.clear();
  for (const auto& [name, value] : newest.settings) {
    if (name.starts_with(kScatteredSetting))
      scattered_.insert(name.substr(kScatteredSetting.size()));
    if (name.starts_with(kScatteredHistorySetting))
      scattered_history_.insert(name.substr(kScatteredHistorySetting.size()));
  }
  const uint64_t before = std::exchange(owners_number_, OwnersNumber(newest));
  if (owners_number_ == before && friend_slots_ == newest.friend_slots) return false;
  ++moves_;
  friend_slots_ = newest.friend_slots;
  owners_[0] = OwnersOf(newest.slots);
  owners_[1] = friend_slots_.empty() ? owners_[0] : OwnersOf(friend_slots_);
  return true;
}

Route SlotRouter::Find(const CommandSpec& spec, Args words, const KeyRef& first_key) const {
  const bool anywhere = (spec.flags & kOfUserAnywhere) != 0 && !scattered_.empty();
  if (anywhere && words.size() > 1 && scattered_.contains(words[1])) return {Route::Kind::kAll, 0};
  if ((spec.flags & kOfHistory) != 0 && words.size() > 1 && scattered_history_.contains(words[1]))
    return {Route::Kind::kAll, 0};
  if ((spec.flags & kPubsub) != 0 && (spec.flags & kAsksAllShards) != 0)
    return {Route::Kind::kAll, 0};
  const bool one_key = spec.keys.first != 0 && spec.keys.first == spec.keys.last;
  if (one_key && (spec.flags & kMovableKeys) == 0 && first_key.bytes.data() != nullptr) [[likely]]
    return {Route::Kind::kSlot, first_key.position.slot};
  if ((spec.flags & kHasCursor) != 0) return {Route::Kind::kSlot, SlotOfCursor(spec, words)};
  if ((spec.flags & kAsksAllShards) != 0) return {Route::Kind::kAll, 0};
  std::vector<size_t> keys;
  if (!FindKeys(spec, words, keys) || keys.empty()) return {Route::Kind::kHome, 0};
  // A key that lacks its value: the command will be refused, whoever gets it.
  const auto step = static_cast<size_t>(std::max(spec.keys.step, 1));
  if (spec.keys.last < 0 && (words.size() - keys.front()) % step != 0)
    return {Route::Kind::kHome, 0};
  const uint32_t slot = SlotOf(words[keys.front()]);
  const bool in_one =
      std::all_of(keys.begin(), keys.end(), [&](size_t key) { return SlotOf(words[key]) == slot; });
  if (in_one) return {Route::Kind::kSlot, slot};
  if ((spec.flags & kSendsValue) != 0) return {Route::Kind::kSends, slot};
  return {(spec.flags & kSplitsKeys) != 0 ? Route::Kind::kSplit : Route::Kind::kCrossed, slot};
}

std::vector<SlotRouter::Part> SlotRouter::Split(const CommandSpec& spec, Args words) {
  std::vector<size_t> keys;
  (void)FindKeys(spec, words, keys);
  const auto step = static_cast<size_t>(std::max(spec.keys.step, 1));
  std::map<uint32_t, std::vector<size_t>> by_slot;  // places in `keys`
  for (size_t i = 0; i < keys.size(); ++i) by_slot[SlotOf(words[keys[i]])].push_back(i);
  const size_t end = keys.back() + step;  // further words concern all keys
  std::vector<Part> parts;
  for (auto& [slot, its_keys] : by_slot) {
    Part& part = parts.emplace_back();
    part.slot = slot;
    for (size_t i = 0; i < keys.front(); ++i) part.words.push_back(words[i]);
    for (const size_t key : its_keys)
      for (size_t i = 0; i < step; ++i) part.words.push_back(words[keys[key] + i]);
    for (size_t i = end; i < words.size(); ++i) part.words.push_back(words[i]);
    part.keys = std::move(its_keys);
  }
  return parts;
}

}  // namespace cloakroom
