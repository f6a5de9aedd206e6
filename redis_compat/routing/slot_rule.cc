#include "redis_compat/routing/slot_rule.h"

#include <algorithm>

#include "store/base/hash.h"
#include "store/base/number.h"
#include "store/table/table.h"

namespace cloakroom {

uint32_t SlotOfCursor(std::string_view cursor) {
  int64_t number = 0;
  (void)ParseInteger(cursor, number);
  const uint64_t slot = static_cast<uint64_t>(number) >> Table::kSlotOfCursorShift;
  return slot < kSlotCount ? static_cast<uint32_t>(slot) : 0;
}

KeyPlace PlaceOf(const CommandSpec& spec, Args args, const KeyRef& first_key) {
  const Routing& routing = spec.routing;
  if (routing.asks_all()) return {KeyPlace::Kind::kAll, 0};
  const bool one_key = spec.keys.first != 0 && spec.keys.first == spec.keys.last;
  if (one_key && (spec.flags & kMovableKeys) == 0 && first_key.bytes.data() != nullptr) [[likely]]
    return {KeyPlace::Kind::kSlot, first_key.position.slot};
  if (const auto slot = routing.locate == nullptr ? std::nullopt : routing.locate(args))
    return {KeyPlace::Kind::kSlot, *slot};
  if (const auto at = static_cast<size_t>(spec.keys.first);
      one_key && (spec.flags & kMovableKeys) == 0 && spec.find_keys == nullptr && at < args.size())
    return {KeyPlace::Kind::kSlot, SlotOf(args[at])};
  std::vector<size_t> keys;
  if (!FindKeys(spec, args, keys) || keys.empty()) return {KeyPlace::Kind::kLocal, 0};
  // Run the command locally if its last key lacks a value, because any shard can report that error.
  const auto step = static_cast<size_t>(std::max(spec.keys.step, 1));
  if (spec.keys.last < 0 && (args.size() - keys.front()) % step != 0)
    return {KeyPlace::Kind::kLocal, 0};
  const uint32_t slot = SlotOf(args[keys.front()]);
  const bool in_one =
      std::all_of(keys.begin(), keys.end(), [&](size_t key) { return SlotOf(args[key]) == slot; });
  if (in_one) return {KeyPlace::Kind::kSlot, slot};
  if (routing.sends_value()) return {KeyPlace::Kind::kSends, slot};
  return {routing.split != nullptr ? KeyPlace::Kind::kSplit : KeyPlace::Kind::kCrossed, slot};
}

bool SplitsTransactions(const Topology* topology) { return kMultiSplit.IsOn(topology); }

void QueueSlots::Add(const Command& command, Args args, KeyPlace place) {
  using enum KeyPlace::Kind;
  const CommandSpec& spec = *command.spec;
  // Any shard can publish a message: see EventRelay::Publish.
  const bool publishes = (spec.flags & kPubsub) != 0;
  if (place.kind == kLocal || publishes) return;
  if (spec.routing.has_cursor()) place.kind = kAll;
  if (place.kind == kSlot) return AddSlot(place.slot);
  if (place.kind == kSplit) {
    std::vector<size_t> keys;
    (void)FindKeys(spec, args, keys);
    for (const size_t key : keys) AddSlot(SlotOf(args[key]));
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
