#include "store/collections/sorted_value.h"

#include <absl/container/inlined_vector.h>

#include <array>
#include <string>

#include "store/base/hash.h"
#include "store/op/op_reader.h"

namespace cloakroom {
namespace {

auto IsBefore(const Scored& scored) {
  return [&scored](std::string_view item) { return Scored::Of(item) < scored; };
}

/// Returns the last four bytes of `text`, which must be at least that long.
uint32_t TailOf(std::string_view text) {
  return LoadInt<uint32_t>(text.data() + text.size() - sizeof(uint32_t));
}

}  // namespace

std::optional<double> FindScore(std::string_view compact, std::string_view member) {
  // Compare the last bytes first, because members usually differ at the end.
  const bool has_tail = member.size() >= sizeof(uint32_t);
  const uint32_t tail = has_tail ? TailOf(member) : 0;
  CompactWalk walk(compact);
  for (CompactItem item; walk.Next(item);) {
    if (item.bytes.size() <= member.size()) continue;
    if (has_tail ? TailOf(item.bytes) != tail
                 : !member.empty() && item.bytes.back() != member.back())
      continue;
    if (Scored::MemberOf(item.bytes) == member) return Scored::ScoreOf(item.bytes);
  }
  return std::nullopt;
}

std::optional<double> SortedScore(const Entry* entry, std::string_view member) {
  if (entry != nullptr && entry->encoding() == Encoding::kTable)
    return LargeSortedSet::Of(*entry).ScoreOf(member);
  return FindScore(ItemView(entry).compact(), member);
}

size_t SortedRank(const ItemView& set, const Scored& scored) {
  return set.CountBefore(scored.score, IsBefore(scored));
}

uint64_t SortedScan(const Entry& entry, uint64_t cursor, FunctionRef<void(const Scored&)> visit) {
  if (entry.encoding() == Encoding::kTable) return LargeSortedSet::Of(entry).Scan(cursor, visit);
  const ItemView set(&entry);
  set.ForEach(set.all(), false, [&visit](std::string_view item) { visit(Scored::Of(item)); });
  return 0;
}

uint32_t LargeSortedSet::HashOf(std::string_view member) const {
  return static_cast<uint32_t>(HashBytes(member, seed_));
}

std::optional<double> LargeSortedSet::ScoreOf(std::string_view member) const {
  return ScoreOf(member, HashOf(member));
}

inline std::optional<double> LargeSortedSet::ScoreOf(std::string_view member, uint32_t hash) const {
  for (const MemberIndex::Slot& slot : index_.BucketOf(hash)) {
    if (slot.hash != hash) continue;
    if (const std::optional<double> score = FindScore(tree().ItemsOf(slot.leaf), member))
      return score;
  }
  return std::nullopt;
}

uint64_t LargeSortedSet::Scan(uint64_t cursor, FunctionRef<void(const Scored&)> visit) const {
  for (const MemberIndex::Slot& slot : index_.BucketOf(static_cast<uint32_t>(cursor))) {
    CompactWalk walk(tree().ItemsOf(slot.leaf));
    for (CompactItem item; walk.Next(item);)
      if (HashOf(Scored::MemberOf(item.bytes)) == slot.hash) visit(Scored::Of(item.bytes));
  }
  return index_.After(static_cast<uint32_t>(cursor));
}

size_t LargeSortedSet::Put(const Scored& scored, std::string& scratch) {
  // Prefetch the leaf for the member's new rank while looking up its old rank.
  const ItemView set(tree());
  const ItemRun run = set.RunBefore(scored.score, IsBefore(scored));
  const std::optional<double> old = ScoreOf(scored.member);
  const size_t from = old ? SortedRank(set, {scored.member, *old}) : SIZE_MAX;
  scratch.clear();
  scored.AppendTo(scratch);
  const size_t to = run.CountBefore(IsBefore(scored));
  if (old) tree().Erase(from, 1);
  const size_t rank = from < to ? to - 1 : to;
  tree().Insert(rank, scratch);
  return rank;
}

void LargeSortedSet::PutAll(ElementRun members, std::string& scratch) {
  constexpr size_t kAhead = 4;
  DCHECK(!members.empty() && members.size() <= kRunElementsMax);
  const auto scored_at = [members](size_t i) {
    return Scored{members[i].name, Scored::ScoreOfValue(members[i].value)};
  };
  std::array<uint32_t, kRunElementsMax> hashes;
  for (size_t i = 1; i < members.size(); ++i) {
    hashes[i] = HashOf(members[i].name);
    index_.PrefetchHead(hashes[i]);
  }
  size_t rank = Put(scored_at(0), scratch);
  for (size_t i = 1; i < members.size(); ++i) {
    if (i + kAhead < members.size()) index_.PrefetchSlots(hashes[i + kAhead]);
    const Scored scored = scored_at(i);
    const bool is_last = rank + 1 == size() && scored_at(i - 1) < scored;
    const bool is_first = rank == 0 && scored < scored_at(i - 1);
    if ((!is_last && !is_first) || ScoreOf(scored.member, hashes[i])) {
      rank = Put(scored, scratch);
      continue;
    }
    scratch.clear();
    scored.AppendTo(scratch);
    rank = is_last ? size() : 0;
    tree().Insert(rank, scratch);
  }
}

void LargeSortedSet::Remove(std::string_view member) {
  if (const std::optional<double> score = ScoreOf(member))
    tree().Erase(SortedRank(ItemView(tree()), {member, *score}), 1);
}

void LargeSortedSet::PrefetchFront() const {
  CompactWalk walk(tree().LeafAt(0).compact);
  CompactItem item;
  if (walk.Next(item)) index_.PrefetchSlots(HashOf(Scored::MemberOf(item.bytes)));
  if (walk.Next(item)) index_.PrefetchHead(HashOf(Scored::MemberOf(item.bytes)));
}

Table::Memory LargeSortedSet::memory() const {
  constexpr size_t kDequeBytes = 640;  // the fixed overhead of the member index
  Table::Memory sum = ItemCollection::memory();
  sum.index_bytes += kDequeBytes + index_.memory_bytes();
  return sum;
}

std::unique_ptr<Collection> LargeSortedSet::Copy() const {
  auto copy = std::make_unique<LargeSortedSet>(seed_);
  copy->tree().CopyFrom(tree());
  copy->index_.CopyFrom(index_);
  return copy;
}

bool LargeSortedSet::Load(ElementRun elements) {
  for (const Element& each : elements)
    if (!IsScore(each.value)) return false;
  const size_t before = size();
  std::string scratch;
  PutAll(elements, scratch);
  return size() == before + elements.size();
}

bool LargeSortedSet::Drain(size_t budget) {
  index_.Drain(DrainedBy(budget));
  return ItemCollection::Drain(budget);
}

void LargeSortedSet::VisitItem(std::string_view item, ByteBuffer& /*scratch*/,
                               VisitElement visit) const {
  visit(Scored::Of(item).AsElement());
}

double LargeSortedSet::KeyOf(std::string_view item) const { return Scored::ScoreOf(item); }

void LargeSortedSet::Added(std::string_view item, ItemTree::LeafId leaf) {
  index_.Add({HashOf(Scored::MemberOf(item)), leaf});
}

void LargeSortedSet::Removed(std::string_view item, ItemTree::LeafId leaf) {
  index_.Remove({HashOf(Scored::MemberOf(item)), leaf});
}

void LargeSortedSet::Moved(std::string_view items, ItemTree::LeafId from, ItemTree::LeafId to) {
  // All buckets are fetched before the first is searched, so that their cache misses overlap.
  absl::InlinedVector<uint32_t, 64> hashes;
  CompactWalk walk(items);
  for (CompactItem item; walk.Next(item);)
    index_.PrefetchHead(hashes.emplace_back(HashOf(Scored::MemberOf(item.bytes))));
  for (const uint32_t hash : hashes) index_.PrefetchSlots(hash);
  for (const uint32_t hash : hashes) index_.Move({hash, from}, to);
}

}  // namespace cloakroom
