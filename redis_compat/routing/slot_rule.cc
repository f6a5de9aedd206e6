#include "redis_compat/routing/slot_rule.h"

#include <algorithm>

#include "store/base/hash.h"
#include "store/cluster/topology/features.h"

namespace cloakroom {
namespace {

// A cursor of a scan, below 2^53, begins with the slot at which it continues.
constexpr unsigned kSlotOfCursorShift = 39;

/// Where a scan continues. SCAN has its cursor first, others have it behind the word CURSOR.
uint32_t SlotOfCursor(const CommandSpec& spec, Args words) {
  int64_t cursor = 0;
  if ((spec.flags & kCursorFirst) != 0 && words.size() > 1) (void)ParseInteger(words[1], cursor);
  for (size_t i = 2; (spec.flags & kCursorFirst) == 0 && i + 1 < words.size(); ++i) {
    // A field or a pattern may be spelled like an option.
    if (words.Is(i, "CURSOR"))
      (void)ParseInteger(words[++i], cursor);
    else if (words.Is(i, "MATCH"))
      i += 2;
    else if (int64_t count = 0;
             words.Is(i, "FIELDS") && ParseInteger(words[++i], count) && count > 0)
      i += static_cast<size_t>(count);
  }
  const uint64_t slot = static_cast<uint64_t>(cursor) >> kSlotOfCursorShift;
  const uint32_t first = (spec.flags & kFriendSlots) != 0 ? kSlotCount : 0;
  return first + (slot < kSlotCount ? static_cast<uint32_t>(slot) : 0);
}

}  // namespace

KeyPlace PlaceOf(const CommandSpec& spec, Args words, const KeyRef& first_key) {
  if ((spec.flags & kPubsub) != 0 && (spec.flags & kAsksAllShards) != 0)
    return {KeyPlace::Kind::kAll, 0};
  const bool one_key = spec.keys.first != 0 && spec.keys.first == spec.keys.last;
  if (one_key && (spec.flags & kMovableKeys) == 0 && first_key.bytes.data() != nullptr) [[likely]]
    return {KeyPlace::Kind::kSlot, first_key.position.slot};
  if ((spec.flags & kHasCursor) != 0) return {KeyPlace::Kind::kSlot, SlotOfCursor(spec, words)};
  if ((spec.flags & kAsksAllShards) != 0) return {KeyPlace::Kind::kAll, 0};
  if (int64_t slot = 0;
      (spec.flags & kRestoresBackup) != 0 && words.size() > 1 && ParseInteger(words[1], slot))
    return {KeyPlace::Kind::kSlot, static_cast<uint32_t>(slot) % kAllSlotCount};
  if (const auto at = static_cast<size_t>(spec.keys.first);
      one_key && (spec.flags & kMovableKeys) == 0 && spec.find_keys == nullptr && at < words.size())
    return {KeyPlace::Kind::kSlot, SlotOf(words[at])};
  std::vector<size_t> keys;
  if (!FindKeys(spec, words, keys) || keys.empty()) return {KeyPlace::Kind::kHome, 0};
  // A key that lacks its value: the command will be refused, whoever gets it.
  const auto step = static_cast<size_t>(std::max(spec.keys.step, 1));
  if (spec.keys.last < 0 && (words.size() - keys.front()) % step != 0)
    return {KeyPlace::Kind::kHome, 0};
  const uint32_t slot = SlotOf(words[keys.front()]);
  const bool in_one =
      std::all_of(keys.begin(), keys.end(), [&](size_t key) { return SlotOf(words[key]) == slot; });
  if (in_one) return {KeyPlace::Kind::kSlot, slot};
  if ((spec.flags & kSendsValue) != 0) return {KeyPlace::Kind::kSends, slot};
  return {(spec.flags & kSplitsKeys) != 0 ? KeyPlace::Kind::kSplit : KeyPlace::Kind::kCrossed,
          slot};
}

bool IsScattered(const TopologySettings& settings, const CommandSpec& spec, Args words) {
  if ((spec.flags & kOfUserAnywhere) == 0 || words.size() < 2) return false;
  return IsScattered(settings, words[1]) ||
         ((spec.flags & kOfHistory) != 0 &&
          settings.contains(NamespaceSetting(kScatteredHistorySetting, words[1])));
}

bool SplitsTransactions(const Topology* topology) {
  return kMultiSplit.IsOn(topology) && AllSupport(*topology, Feature::kClusterSettings);
}

void QueueSlots::Add(const Command& command, Args words, KeyPlace place) {
  using enum KeyPlace::Kind;
  const CommandSpec& spec = *command.spec;
  const bool publishes = (spec.flags & kPubsub) != 0;  // see EventRelay::Publish
  if (place.kind == kHome || publishes) return;
  if ((spec.flags & kHasCursor) != 0) place.kind = kAll;
  if (place.kind == kSlot) return AddSlot(place.slot);
  if (place.kind == kSplit) {
    std::vector<size_t> keys;
    (void)FindKeys(spec, words, keys);
    for (const size_t key : keys) AddSlot(SlotOf(words[key]));
  } else if (misfit_ == nullptr) {
    misfit_ = &command;
    misfit_kind_ = place.kind;
  }
}

Obstacle QueueSlots::ObstacleFor(const Terms& terms) const {
  if (misfit_ != nullptr)
    return misfit_kind_ == KeyPlace::Kind::kCrossed ? Obstacle::kKeys : Obstacle::kNested;
  if (slots_.size() <= 1) return Obstacle::kNone;
  if (terms.cluster_aware) return Obstacle::kClusterClient;
  if (terms.watches) return Obstacle::kWatch;
  return terms.splits ? Obstacle::kNone : Obstacle::kTransaction;
}

std::string QueueSlots::ErrorOf(Obstacle obstacle) const {
  if (misfit_ != nullptr && misfit_kind_ == KeyPlace::Kind::kAll)
    return "CROSSSLOT " + misfit_->full_name +
           " spans several shards, so it cannot be part of a transaction";
  std::string error(kCrossSlot);
  if (obstacle == Obstacle::kWatch) error += ". A transaction with WATCH is never split";
  if (obstacle == Obstacle::kTransaction)
    error += ". After CLUSTER SET MULTI SPLIT each shard executes its part, which is not atomic";
  return error;
}

}  // namespace cloakroom
