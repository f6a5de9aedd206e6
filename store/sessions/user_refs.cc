#include "store/sessions/user_refs.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/hash.h"

namespace cloakroom {
namespace {

constexpr uint16_t kRemoteBit = 1 << 15;
constexpr size_t kNearBytes = 6;
constexpr size_t kRemoteBytes = 8;
constexpr size_t kPairBytesMax = kRemoteBytes;
constexpr size_t kTagBytes = 2;
constexpr size_t kSlotAt = 6;

constexpr uint32_t kPairsALeaf = 72;  // A leaf holds up to twice this many pairs before it splits.
constexpr uint32_t kLeavesMax = 1 << 16;  // A 16-bit user tag cannot address more leaves.
constexpr size_t kPlacesAStep = 4;
constexpr size_t kPlacesExpected = 8;  // Most users have at most this many sessions.

uint16_t TagOf(const Position& user) {
  const auto tag = static_cast<uint16_t>(user.hash >> 16);
  return tag == 0 ? uint16_t{1} : tag;
}

/// Returns the index of the leaf that holds `tag`, using linear hashing.
uint32_t LeafOf(uint16_t tag, uint32_t leaves) {
  const uint32_t half = std::bit_floor(leaves);
  const uint32_t leaf = tag & (2 * half - 1);
  return leaf < leaves ? leaf : leaf - half;
}

/// The tags in a leaf share their low bits, so reversing the bits makes them a contiguous range.
uint16_t ReversedTag(uint32_t bits) {
  bits = (bits & 0x5555) << 1 | (bits >> 1 & 0x5555);
  bits = (bits & 0x3333) << 2 | (bits >> 2 & 0x3333);
  bits = (bits & 0x0f0f) << 4 | (bits >> 4 & 0x0f0f);
  return static_cast<uint16_t>(bits << 8 | bits >> 8);
}

/// Returns the first scan position after the leaf that contains `order`.
uint32_t EndOfLeaf(uint32_t order, uint32_t leaves) {
  const uint32_t half = std::bit_floor(leaves);
  const bool is_split = (ReversedTag(order) & (half - 1)) < leaves - half;
  return (order | (UserRefs::kOrders / (is_split ? 2 * half : half) - 1)) + 1;
}

uint16_t TagAt(const char* pair) { return LoadInt<uint16_t>(pair); }

BriefPosition PlaceInPair(const char* pair, uint16_t user_slot, bool remote) {
  return {remote ? LoadInt<uint16_t>(pair + kSlotAt) : user_slot,
          LoadInt<uint32_t>(pair + kTagBytes)};
}

/// An encoded (user, session) pair. Only six bytes are stored if the session is in its user's slot.
struct Pair {
  char bytes[kPairBytesMax];

  Pair(const Position& user, const Position& session) {
    const BriefPosition brief = BriefPosition::Of(session);
    StoreInt(bytes, TagOf(user));
    StoreInt(bytes + kTagBytes, brief.bits);
    StoreInt(bytes + kSlotAt, brief.slot);
  }
};

/// Returns the number of bytes in use in a leaf, excluding the free space at its end.
size_t UsedBytes(std::string_view places, size_t pair_bytes) {
  size_t used = places.size();
  while (used > 0 && TagAt(places.data() + used - pair_bytes) == 0) used -= pair_bytes;
  return used;
}

}  // namespace

UserRefs::UserRefs(const uint64_t* seed)
    : seed_(seed),
      table_({.count_slots = false, .expires = false, .locate = &Locate, .context = seed}) {}

Position UserRefs::Locate(const void* seed, std::string_view key) {
  const auto slot = static_cast<uint16_t>(LoadInt<uint16_t>(key.data()) & ~kRemoteBit);
  return {slot, HashBytes(key, *static_cast<const uint64_t*>(seed))};
}

KeyRef UserRefs::Ref(uint16_t group, uint32_t leaf) const {
  StoreInt(key_.data(), group);
  const char* const end = PutVarint(key_.data() + sizeof group, leaf);
  const std::string_view key(key_.data(), static_cast<size_t>(end - key_.data()));
  return {key, Locate(seed_, key)};
}

UserRefs::Group UserRefs::GroupOf(uint16_t slot, bool remote) {
  std::unique_ptr<Slot[]>& slots = remote ? remote_ : near_;
  if (!slots) slots = std::make_unique<Slot[]>(kSlotCount);
  return {static_cast<uint16_t>(slot | (remote ? kRemoteBit : 0)),
          remote ? kRemoteBytes : kNearBytes, slots[slot]};
}

size_t UserRefs::Add(const Position& user, const Position& session) {
  const Group group = GroupOf(user.slot, user.slot != session.slot);
  if (group.slot.leaves == 0) group.slot.leaves = 1;
  const Pair pair(user, session);
  const KeyRef key = Ref(group.id, LeafOf(TagOf(user), group.slot.leaves));
  Entry* leaf = table_.Find(key);
  size_t used = 0;
  if (leaf == nullptr) {
    // Allocate space for just one pair, because a new leaf often stays that small for a while.
    leaf = table_.Insert(key, ValueType::kUserIndex, Encoding::kPlain, group.pair_bytes);
  } else {
    used = UsedBytes(leaf->value(), group.pair_bytes);
    if (used == leaf->value_size()) {
      const size_t step = kPlacesAStep * group.pair_bytes;
      leaf = table_.Resize(key, leaf, used + step);
      std::memset(leaf->value_data() + used, 0, step);
    }
  }
  std::memcpy(leaf->value_data() + used, pair.bytes, group.pair_bytes);
  size_t alike = 0;
  for (size_t at = 0; at <= used; at += group.pair_bytes)
    if (TagAt(leaf->value_data() + at) == TagOf(user)) ++alike;
  ++size_;
  if (++group.slot.pairs > group.slot.leaves * kPairsALeaf && group.slot.leaves < kLeavesMax)
    Grow(group);
  return alike;
}

void UserRefs::Remove(const Position& user, const Position& session) {
  const Group group = GroupOf(user.slot, user.slot != session.slot);
  CHECK(group.slot.pairs > 0);
  const Pair pair(user, session);
  const KeyRef key = Ref(group.id, LeafOf(TagOf(user), group.slot.leaves));
  Entry* const leaf = table_.Find(key);
  CHECK(leaf != nullptr);
  const size_t size = leaf->value_size();
  const size_t used = UsedBytes(leaf->value(), group.pair_bytes);
  char* const pairs = leaf->value_data();
  char* at = pairs;
  while (at < pairs + used && std::memcmp(at, pair.bytes, group.pair_bytes) != 0)
    at += group.pair_bytes;
  CHECK(at < pairs + used);
  char* const last = pairs + used - group.pair_bytes;
  std::memmove(at, last, group.pair_bytes);
  std::memset(last, 0, group.pair_bytes);
  const size_t left = used - group.pair_bytes;
  if (left == 0)
    table_.Erase(key, leaf);
  else if (left + kPlacesAStep * group.pair_bytes <= size)
    (void)table_.Resize(key, leaf, left);
  --size_;
  --group.slot.pairs;
  if (group.slot.leaves > 1 && group.slot.pairs < (group.slot.leaves - 1) * (kPairsALeaf / 2))
    Shrink(group);
}

void UserRefs::FindIn(const Slot* slots, const Position& user, bool remote,
                      std::vector<BriefPosition>& out) const {
  if (slots == nullptr || slots[user.slot].pairs == 0) return;
  const uint16_t tag = TagOf(user);
  const auto group = static_cast<uint16_t>(user.slot | (remote ? kRemoteBit : 0));
  const Entry* const leaf = table_.Find(Ref(group, LeafOf(tag, slots[user.slot].leaves)));
  if (leaf == nullptr) return;
  const size_t pair_bytes = remote ? kRemoteBytes : kNearBytes;
  const std::string_view pairs = leaf->value();
  for (const char* at = pairs.data(); at < pairs.end(); at += pair_bytes) {
    if (TagAt(at) != tag) continue;
    if (out.empty()) out.reserve(kPlacesExpected);
    out.push_back(PlaceInPair(at, user.slot, remote));
  }
}

void UserRefs::Find(const Position& user, std::vector<BriefPosition>& out) const {
  FindIn(near_.get(), user, false, out);
  FindIn(remote_.get(), user, true, out);
}

uint16_t UserRefs::OrderOf(const Position& user) { return ReversedTag(TagOf(user)); }

uint32_t UserRefs::Scan(uint16_t slot, uint32_t from,
                        FunctionRef<void(uint16_t order, const BriefPosition& place)> visit) const {
  const auto leaves_of = [&](bool remote) {
    const Slot* const slots = (remote ? remote_ : near_).get();
    return slots == nullptr || slots[slot].pairs == 0 ? 0 : slots[slot].leaves;
  };
  uint32_t end = kOrders;
  for (const bool remote : {false, true})
    if (leaves_of(remote) != 0) end = std::min(end, EndOfLeaf(from, leaves_of(remote)));
  for (const bool remote : {false, true}) {
    if (leaves_of(remote) == 0) continue;
    const auto group = static_cast<uint16_t>(slot | (remote ? kRemoteBit : 0));
    const Entry* const leaf = table_.Find(Ref(group, LeafOf(ReversedTag(from), leaves_of(remote))));
    const std::string_view pairs = leaf == nullptr ? std::string_view() : leaf->value();
    for (const char* at = pairs.data(); at < pairs.end(); at += remote ? kRemoteBytes : kNearBytes)
      if (const uint16_t order = ReversedTag(TagAt(at)); order != 0 && order >= from && order < end)
        visit(order, PlaceInPair(at, slot, remote));
  }
  return end;
}

void UserRefs::PrefetchBucket(uint16_t slot) const {
  if (near_ != nullptr && near_[slot].leaves == 1) table_.PrefetchBucket(Ref(slot, 0).position);
}

void UserRefs::PrefetchEntry(uint16_t slot) const {
  if (near_ != nullptr && near_[slot].leaves == 1) table_.PrefetchEntry(Ref(slot, 0).position);
}

std::string UserRefs::PairsOf(const Group& group, uint32_t leaf) const {
  const Entry* const entry = table_.Find(Ref(group.id, leaf));
  if (entry == nullptr) return {};
  return std::string(entry->value().substr(0, UsedBytes(entry->value(), group.pair_bytes)));
}

void UserRefs::Write(const Group& group, uint32_t leaf, std::string_view pairs) {
  const KeyRef key = Ref(group.id, leaf);
  Entry* entry = table_.Find(key);
  if (pairs.empty()) {
    if (entry != nullptr) table_.Erase(key, entry);
    return;
  }
  entry = entry == nullptr
              ? table_.Insert(key, ValueType::kUserIndex, Encoding::kPlain, pairs.size())
              : table_.Resize(key, entry, pairs.size());
  std::memcpy(entry->value_data(), pairs.data(), pairs.size());
}

void UserRefs::Grow(const Group& group) {
  const uint32_t fresh = group.slot.leaves++;
  const uint32_t old = fresh - std::bit_floor(fresh);
  const std::string pairs = PairsOf(group, old);
  std::string stay;
  std::string go;
  for (size_t at = 0; at < pairs.size(); at += group.pair_bytes) {
    const bool goes = LeafOf(TagAt(pairs.data() + at), group.slot.leaves) == fresh;
    (goes ? go : stay).append(pairs, at, group.pair_bytes);
  }
  Write(group, old, stay);
  Write(group, fresh, go);
}

void UserRefs::Shrink(const Group& group) {
  const uint32_t gone = --group.slot.leaves;
  const uint32_t into = gone - std::bit_floor(gone);
  const std::string pairs = PairsOf(group, gone);
  Write(group, gone, {});
  if (!pairs.empty()) Write(group, into, PairsOf(group, into) + pairs);
}

bool UserRefs::Drain(size_t budget) {
  return table_.Drain(budget, [](Entry*) {});
}

Table::Memory UserRefs::memory() const {
  Table::Memory memory = table_.memory();
  memory.index_bytes += ((near_ ? 1 : 0) + (remote_ ? 1 : 0)) * kSlotCount * sizeof(Slot);
  return memory;
}

}  // namespace cloakroom
