#include "store/collections/sorted_type.h"

#include <algorithm>
#include <optional>
#include <string>
#include <unordered_set>

#include "store/collections/name_filter.h"
#include "store/collections/sorted_value.h"
#include "store/op/write_batch.h"

namespace cloakroom {
namespace {

Scored NextScored(ElementReader& pairs) {
  const std::string_view member = pairs.Next();
  return {member, Scored::ScoreOfValue(pairs.Next())};
}

void RemoveFromSmall(SmallItems& items, std::string_view member) {
  if (const std::optional<double> score = FindScore(items.view().compact(), member))
    items.Splice({SortedRank(items.view(), {member, *score}), 1});
}

/// Adds members to a small sorted set. If the set outgrows the compact encoding, converts it and
/// leaves the remaining `pairs` unread.
void PutIntoSmall(CollectionEdit& edit, ElementReader& pairs, size_t count) {
  const CompactLimits& limits = edit.context().limits;
  bool is_wide = edit.entry() != nullptr && edit.entry()->encoding() == Encoding::kWide;
  SmallItems items(edit);
  std::string item;
  std::string compact;
  NameFilter members(count);
  if (const ItemView old = items.view(); members.is_used())
    old.ForEach(old.all(), false,
                [&members](std::string_view each) { members.Add(Scored::MemberOf(each)); });
  std::optional<Scored> greatest;  // if known: dumps and stored results are in ascending order
  for (; pairs.more(); item.clear(), compact.clear()) {
    ElementReader rest = pairs;
    const Scored scored = NextScored(rest);
    if (!members.Add(scored.member)) RemoveFromSmall(items, scored.member);
    is_wide = is_wide || scored.member.size() > limits.sorted_member_bytes_max;
    if (items.size() >= limits.sorted_entries_max ||
        (is_wide && items.size_bytes() + scored.member.size() > kCompactBytesMax))
      return items.BecomeLarge(std::make_unique<LargeSortedSet>(edit.context().seed));
    scored.AppendTo(item);
    AppendSized(compact, item);
    const size_t rank =
        greatest && *greatest < scored ? items.size() : SortedRank(items.view(), scored);
    if (rank == items.size()) greatest = scored;
    items.Splice({rank, 0}, compact, 1);
    pairs = rest;
  }
  items.WriteBack(is_wide ? Encoding::kWide : Encoding::kPlain);
}

/// Deletes members from a sorted set. Returns whether any member is left.
bool RemoveScored(CollectionEdit& edit, ElementReader members) {
  if (edit.is_large()) {
    LargeSortedSet& set = LargeSortedSet::Of(*edit.entry());
    while (members.more()) set.Remove(members.Next());
    return set.size() > 0;
  }
  SmallItems items(edit);
  while (members.more()) RemoveFromSmall(items, members.Next());
  return items.WriteBack(edit.entry()->encoding());
}

class SortedSetType final : public NamedType {
 public:
  [[nodiscard]] std::string_view name() const override { return "zset"; }
  [[nodiscard]] bool has_values() const override { return true; }
  [[nodiscard]] std::string_view EncodingName(const Entry& entry) const override {
    return entry.encoding() == Encoding::kPlain ? "listpack" : "skiplist";
  }

  [[nodiscard]] size_t Size(const Entry& entry, TimeMs /*now*/) const override {
    return ItemView(&entry).size();
  }
  void ForEach(const Entry& entry, TimeMs /*now*/, VisitElement visit) const override {
    const ItemView set(&entry);
    set.ForEach(set.all(), false,
                [&visit](std::string_view item) { visit(Scored::Of(item).AsElement()); });
  }
  bool Find(const Entry& entry, std::string_view name, TimeMs /*now*/,
            VisitElement visit) const override {
    const std::optional<double> score = SortedScore(&entry, name);
    if (score) visit(Scored{name, *score}.AsElement());
    return score.has_value();
  }
  uint64_t Scan(const Entry& entry, TimeMs /*now*/, uint64_t cursor,
                VisitElement visit) const override {
    return SortedScan(entry, cursor, [&visit](const Scored& each) { visit(each.AsElement()); });
  }

  [[nodiscard]] OpKind PutKind(std::string_view /*name*/) const override {
    return OpKind::kSortedAdd;
  }
  void Remove(uint32_t db, const KeyRef& key, std::span<const std::string_view> names,
              WriteBatch& batch) const override {
    batch.SortedRemove(db, key, names);
  }

  void ReadOp(const Op& op, const Entry* entry, VisitElement visit) const override {
    const ItemView set(entry);
    set.ForEach(RangeOf(op, set.size()), false,
                [&visit](std::string_view item) { visit({Scored::MemberOf(item)}); });
    for (ElementReader elements(op.payload); elements.more();) {
      Element element{elements.Next()};
      if (op.kind == OpKind::kSortedAdd) element.value = elements.Next();
      visit(element);
    }
  }
  [[nodiscard]] bool Apply(const Op& op, CollectionEdit& edit) const override {
    ElementReader elements(op.payload);
    if (op.kind == OpKind::kSortedRemoveRanks) {
      const bool any_left = EraseRange(op, edit);
      if (any_left && op.offset == 0 && edit.is_large())
        LargeSortedSet::Of(*edit.entry()).PrefetchFront();
      return any_left;
    }
    if (op.kind == OpKind::kSortedRemove) return RemoveScored(edit, elements);
    if (!edit.is_large()) PutIntoSmall(edit, elements, op.count);
    ForEachRun(elements, /*has_values=*/true, [&edit](ElementRun members) {
      LargeSortedSet::Of(*edit.entry()).PutAll(members, edit.context().scratch);
    });
    return true;
  }

  [[nodiscard]] MemoryNeed MemoryFor(const Op& op, const Entry* entry, const Planned& before,
                                     const CompactLimits& limits) const override {
    bool is_wide = entry != nullptr && entry->encoding() != Encoding::kPlain;
    ReadOp(op, nullptr, [&](const Element& each) {
      is_wide = is_wide || each.name.size() > limits.sorted_member_bytes_max;
    });
    return {.known_bytes = 0,
            .element_bytes = ItemCollection::OverheadOf(op),
            .widened_bytes = kVarintBytesMax + op.count,
            .may_outgrow = before.elements + op.count > limits.sorted_entries_max ||
                           (is_wide && before.bytes + op.payload.size() > kCompactBytesMax)};
  }

  [[nodiscard]] bool IsWellFormed(Encoding encoding, std::string_view value) const override {
    if (encoding != Encoding::kPlain && encoding != Encoding::kWide) return false;
    if (!SmallItems::IsWellFormed(value)) return false;
    ByteReader bytes(value);
    std::unordered_set<std::string_view> members;
    Scored last;
    for (uint64_t left = bytes.Varint(); left > 0; --left) {
      const std::string_view item = bytes.Sized();
      if (item.empty() || item.size() < Scored::ScoreBytes(item)) return false;
      const Scored scored = Scored::Of(item);
      if (std::isnan(scored.score) || (!members.empty() && !(last < scored))) return false;
      if (!members.insert(scored.member).second) return false;
      last = scored;
    }
    return true;
  }
  [[nodiscard]] std::unique_ptr<Collection> NewCollection(uint64_t hash_seed) const override {
    return std::make_unique<LargeSortedSet>(hash_seed);
  }
};

constexpr SortedSetType kSortedSets{};

}  // namespace

constinit const CollectionType& kSortedSetType = kSortedSets;

}  // namespace cloakroom
