#include "store/collections/stream_groups.h"

#include <algorithm>

namespace cloakroom {
namespace {

using GroupKind = GroupElement::Kind;

constexpr size_t kMapNodeBytes = 48;  // a std::map's links, and the allocator's rounding

GroupElement ElementOf(std::string_view name, const StreamGroup& group) {
  return {.group = name, .id = group.last(), .count = group.entries_read()};
}

GroupElement ElementOf(std::string_view group, const StreamGroup::Consumers::value_type& consumer) {
  return {.kind = GroupKind::kConsumer,
          .group = group,
          .consumer = consumer.first,
          .time = consumer.second.seen,
          .active = consumer.second.active};
}

GroupElement ElementOf(std::string_view name, const StreamGroup& group, const PendingEntry& entry) {
  return {GroupKind::kPending, name,           group.OwnerOf(entry), entry.id,
          entry.deliveries,    entry.delivered};
}

}  // namespace

// One group

const StreamConsumer* StreamGroup::FindConsumer(std::string_view name) const {
  const auto found = consumers_.find(name);
  return found == consumers_.end() ? nullptr : &found->second;
}

size_t StreamGroup::memory_bytes() const {
  size_t bytes = consumers_.size() * (kMapNodeBytes + sizeof(Consumers::value_type)) + name_bytes_ +
                 numbered_.capacity() * sizeof(void*) + free_numbers_.capacity() * sizeof(uint32_t);
  for (const ItemTree* const tree : {&by_id_.tree(), &by_consumer_.tree()})
    bytes += sizeof *tree + tree->node_bytes();
  return bytes;
}

void StreamGroup::CopyConsumers(const StreamGroup& from) {
  last_ = from.last_;
  entries_read_ = from.entries_read_;
  consumers_ = from.consumers_;
  free_numbers_ = from.free_numbers_;
  name_bytes_ = from.name_bytes_;
  numbered_.resize(from.numbered_.size());
  for (auto& consumer : consumers_) numbered_[consumer.second.number] = &consumer;
}

void StreamGroup::Put(const GroupElement& element) {
  if (element.kind == GroupKind::kGroup) {
    last_ = element.id;
    entries_read_ = element.count;
    return;
  }
  const auto found = consumers_.find(element.consumer);
  if (element.kind == GroupKind::kConsumer) {
    StreamConsumer& consumer =
        found != consumers_.end() ? found->second : AddConsumer(element.consumer);
    consumer.seen = element.time;
    consumer.active = element.active;
  } else if (found != consumers_.end()) {
    PutPending({element.id, element.time, element.count, found->second.number});
  }
}

void StreamGroup::PutPending(const PendingEntry& entry) {
  by_id_.Insert(RemovePending(entry.id), entry);
  by_consumer_.Insert(by_consumer_.Find(entry.id, entry.consumer).index, entry);
  ++numbered_[entry.consumer]->second.pending;
}

void StreamGroup::PutAllPending(std::vector<PendingEntry>& entries) {
  const auto sort_by = [&entries](auto member) {
    if (!std::ranges::is_sorted(entries, {}, member)) std::ranges::stable_sort(entries, {}, member);
  };
  sort_by(&PendingEntry::id);
  // Entries that may replace another are put one by one. The rest are new, and after all others.
  const bool repeats = std::ranges::adjacent_find(entries, {}, &PendingEntry::id) != entries.end();
  auto rest = entries.begin();
  for (; rest != entries.end() && (repeats || !by_id_.IsAfterAll(*rest)); ++rest) PutPending(*rest);
  entries.erase(entries.begin(), rest);
  by_id_.InsertSorted(entries);
  sort_by(&PendingEntry::consumer);
  by_consumer_.InsertSorted(entries);
  for (const PendingEntry& each : entries) ++numbered_[each.consumer]->second.pending;
}

StreamConsumer& StreamGroup::AddConsumer(std::string_view name) {
  Consumers::value_type& added = *consumers_.try_emplace(std::string(name)).first;
  name_bytes_ += name.size();
  if (free_numbers_.empty()) {
    added.second.number = static_cast<uint32_t>(numbered_.size());
    numbered_.push_back(&added);
  } else {
    added.second.number = free_numbers_.back();
    free_numbers_.pop_back();
    numbered_[added.second.number] = &added;
  }
  return added.second;
}

void StreamGroup::RemoveConsumer(std::string_view name) {
  constexpr size_t kSearchCost = 24;  // the entries that a pass handles in the time of one search
  const auto found = consumers_.find(name);
  if (found == consumers_.end()) return;
  const StreamConsumer& consumer = found->second;
  if (consumer.pending * kSearchCost > by_id_.size()) {
    by_id_.EraseAllOf(consumer.number);
  } else {
    WhilePending(kZeroStreamId, &consumer, [this](const PendingEntry& each) {
      by_id_.Erase(by_id_.Find(each.id).index);
      return true;
    });
  }
  by_consumer_.Erase(by_consumer_.Find(kZeroStreamId, consumer.number).index, consumer.pending);
  free_numbers_.push_back(consumer.number);
  name_bytes_ -= name.size();
  consumers_.erase(found);
}

size_t StreamGroup::RemovePending(StreamId id) {
  const auto [index, found] = by_id_.Find(id);
  if (!found) return index;
  by_id_.Erase(index);
  by_consumer_.Erase(by_consumer_.Find(id, found->consumer).index);
  --numbered_[found->consumer]->second.pending;
  return index;
}

void StreamGroup::Drain(size_t budget) {
  const size_t entries = std::min(budget, by_id_.size());
  for (PendingEntries* const each : {&by_id_, &by_consumer_})
    each->Erase(each->size() - entries, entries);
  for (budget -= entries; budget > 0 && !consumers_.empty(); --budget) {
    name_bytes_ -= consumers_.begin()->first.size();
    consumers_.erase(consumers_.begin());
  }
}

// All groups of a stream

const StreamGroup* StreamGroups::Find(std::string_view name) const {
  const auto found = groups_.find(name);
  return found == groups_.end() ? nullptr : &found->second;
}

std::optional<GroupElement> StreamGroups::Current(const GroupElement& named) const {
  const StreamGroup* const group = Find(named.group);
  if (group == nullptr) return std::nullopt;
  if (named.kind == GroupKind::kGroup) return ElementOf(named.group, *group);
  if (named.kind == GroupKind::kConsumer) {
    const auto found = group->consumers().find(named.consumer);
    if (found != group->consumers().end()) return ElementOf(named.group, *found);
  } else if (const std::optional<PendingEntry> found = group->pending().Find(named.id).found) {
    return ElementOf(named.group, *group, *found);
  }
  return std::nullopt;
}

bool StreamGroups::While(std::string_view after,
                         FunctionRef<bool(const GroupElement&)> visit) const {
  bool more = true;
  const GroupElement last = after.empty() ? GroupElement() : GroupElement::Named(after);
  for (auto at = groups_.lower_bound(last.group); more && at != groups_.end(); ++at) {
    const StreamGroup& group = at->second;
    auto consumer = group.consumers().begin();
    size_t first = 0;
    if (after.empty() || at->first != last.group) {
      more = visit(ElementOf(at->first, group));
    } else if (last.kind == GroupKind::kConsumer) {
      consumer = group.consumers().upper_bound(last.consumer);
    } else if (last.kind == GroupKind::kPending) {
      consumer = group.consumers().end();
      const auto [index, found] = group.pending().Find(last.id);
      first = found ? index + 1 : index;
    }
    for (; more && consumer != group.consumers().end(); ++consumer)
      more = visit(ElementOf(at->first, *consumer));
    group.pending().While(first, [&](const PendingEntry& each) {
      return more = more && visit(ElementOf(at->first, group, each));
    });
  }
  return more;
}

size_t StreamGroups::BytesOf(const Groups::value_type& group) {
  return kMapNodeBytes + sizeof group + group.first.size() + group.second.memory_bytes();
}

size_t StreamGroups::CountBytes() const {
  size_t bytes = 0;
  for (const Groups::value_type& group : groups_) bytes += BytesOf(group);
  return bytes;
}

template <typename Change>
void StreamGroups::Edit(Groups::iterator group, Change change) {
  StreamGroup& edited = group->second;
  size_ -= edited.size();
  bytes_ -= edited.memory_bytes();
  unshared_bytes_ -= edited.pending().tree().unshared_bytes();
  change(edited);
  size_ += edited.size();
  bytes_ += edited.memory_bytes();
  unshared_bytes_ += edited.pending().tree().unshared_bytes();
}

void StreamGroups::Count(const Groups::value_type& group) {
  size_ += group.second.size();
  bytes_ += BytesOf(group);
}

StreamGroups::Groups::node_type StreamGroups::Extract(Groups::iterator group) {
  size_ -= group->second.size();
  bytes_ -= BytesOf(*group);
  unshared_bytes_ += group->second.pending().tree().node_bytes();
  return groups_.extract(group);
}

void StreamGroups::MoveGroup(std::string_view name, StreamGroups& other) {
  if (const auto group = groups_.find(name); group != groups_.end())
    other.Count(*other.groups_.insert(Extract(group)).position);
}

void StreamGroups::Put(const GroupElement& element) {
  auto group = groups_.find(element.group);
  if (group == groups_.end()) {
    if (element.kind != GroupKind::kGroup) return;
    group = groups_.try_emplace(std::string(element.group)).first;
    Count(*group);
  }
  Edit(group, [&element](StreamGroup& edited) { edited.Put(element); });
}

void StreamGroups::Remove(const GroupElement& element) {
  const auto group = groups_.find(element.group);
  if (group == groups_.end()) return;
  if (element.kind == GroupKind::kGroup) return static_cast<void>(Extract(group));
  Edit(group, [&element](StreamGroup& edited) {
    if (element.kind == GroupKind::kConsumer)
      edited.RemoveConsumer(element.consumer);
    else
      edited.RemovePending(element.id);
  });
}

void StreamGroups::Drain(size_t budget) {
  while (!groups_.empty() && groups_.begin()->second.size() <= budget) {
    budget -= groups_.begin()->second.size();
    Extract(groups_.begin());
  }
  if (!groups_.empty()) Edit(groups_.begin(), [budget](StreamGroup& each) { each.Drain(budget); });
}

StreamGroups StreamGroups::Copy() const {
  StreamGroups copy;
  for (const auto& [name, group] : groups_) {
    Groups::value_type& added = *copy.groups_.try_emplace(copy.groups_.end(), name);
    added.second.CopyConsumers(group);
    added.second.by_id_.CopyFrom(group.by_id_);
    added.second.by_consumer_.CopyFrom(group.by_consumer_);
    copy.Count(added);
  }
  return copy;
}

StreamGroups StreamGroups::Snapshot() {
  StreamGroups snapshot;
  unshared_bytes_ = 0;
  for (auto& [name, group] : groups_) {
    StreamGroup& copy = snapshot.groups_.try_emplace(snapshot.groups_.end(), name)->second;
    copy.CopyConsumers(group);
    unshared_bytes_ += copy.memory_bytes();
    copy.by_id_.Share(group.by_id_);
  }
  return snapshot;
}

void StreamGroups::Bulk::Put(const GroupElement& element) {
  if (element.kind != GroupKind::kPending) return groups_.Put(element);
  if (group_ == groups_.groups_.end() || group_->first != element.group) {
    Finish();
    group_ = groups_.groups_.find(element.group);
    if (group_ == groups_.groups_.end()) return;
  }
  if (const StreamConsumer* const owner = group_->second.FindConsumer(element.consumer))
    held_.push_back({element.id, element.time, element.count, owner->number});
}

void StreamGroups::Bulk::Finish() {
  if (held_.empty()) return;
  groups_.Edit(group_, [this](StreamGroup& edited) { edited.PutAllPending(held_); });
  held_.clear();
}

void VisitGroupElement(const GroupElement& element, std::string& scratch, VisitElement visit) {
  scratch.clear();
  element.AppendName(scratch);
  element.AppendValue(scratch);
  ByteReader bytes(scratch);
  visit({bytes.Sized(), bytes.Sized()});
}

std::string NameOf(const GroupElement& element) {
  std::string sized;
  element.AppendName(sized);
  return std::string(ByteReader(sized).Sized());
}

}  // namespace cloakroom
