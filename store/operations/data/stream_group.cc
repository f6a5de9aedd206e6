#include "store/operations/data/stream_group.h"

#include <absl/container/inlined_vector.h>

#include <algorithm>

namespace cloakroom {
namespace {

constexpr int64_t kUnknownCount = GroupElement::kNone;

/// Whether XDEL may have removed an entry at or after `id`.
bool HasGapsFrom(const StreamView& stream, StreamId id) {
  const StreamId deleted = stream.head().max_deleted;
  return stream.size() > 0 && deleted != kZeroStreamId && id <= deleted;
}

/// How many entries were ever added up to `id`. That is known only at the ends of the stream.
int64_t AddedThrough(const StreamView& stream, StreamId id) {
  const StreamHead& head = stream.head();
  const auto added = static_cast<int64_t>(head.added);
  if (added == 0 || (stream.size() == 0 && id <= head.last)) return added;
  if (id > head.last || (id != kZeroStreamId && id < head.max_deleted)) return kUnknownCount;
  if (id == head.last) return added;
  const StreamId first = stream.IdAt(0);
  if (id > first || head.max_deleted >= first) return kUnknownCount;
  return added - static_cast<int64_t>(stream.size()) + (id == first ? 1 : 0);
}

int64_t Incremented(int64_t count) { return count < INT64_MAX ? count + 1 : count; }

}  // namespace

std::optional<int64_t> LagOf(const StreamView& stream, const StreamGroup& group) {
  if (stream.size() == 0) return 0;
  if (std::max(group.last(), stream.head().max_deleted) < stream.IdAt(0))
    return static_cast<int64_t>(stream.size());
  int64_t read = group.entries_read();
  if (read == kUnknownCount || HasGapsFrom(stream, group.last()))
    read = AddedThrough(stream, group.last());
  if (read == kUnknownCount) return std::nullopt;
  return static_cast<int64_t>(stream.head().added) - read;
}

size_t Acknowledge(const LocatedKey& key, const LocatedGroup& at, std::span<StreamId> ids,
                   WriteBatch& batch) {
  if (!std::ranges::is_sorted(ids)) std::ranges::sort(ids);
  absl::InlinedVector<GroupElement, 1> pending;
  for (const StreamId id : std::span(ids.begin(), std::unique(ids.begin(), ids.end())))
    if (at.group->pending().Find(id).found)
      pending.push_back({.kind = GroupElement::Kind::kPending, .group = at.name, .id = id});
  batch.GroupRemove(key.db, key.key, pending);
  return pending.size();
}

ConsumerRequest::ConsumerRequest(const LocatedGroup& at, std::string_view consumer, TimeMs now)
    : at_(at),
      name_(consumer),
      consumer_(at.group->FindConsumer(consumer)),
      now_(now),
      last_(at.group->last()),
      entries_read_(at.group->entries_read()) {}

std::optional<ConsumerRequest::Delivery> ConsumerRequest::FindPending(StreamId id) const {
  if (const auto own = changed_.find(id); own != changed_.end()) return own->second;
  const std::optional<PendingEntry> stored = at_.group->pending().Find(id).found;
  if (!stored) return std::nullopt;
  return Delivery{stored->delivered, stored->deliveries};
}

void ConsumerRequest::SkipTo(StreamId id, bool is_delivery) {
  if (id <= last_) return;
  // Trimming may have removed entries that the group had not read.
  const bool was_overtaken = stream().size() > 0 && last_ < stream().IdAt(0);
  if (is_delivery && entries_read_ != kUnknownCount && !was_overtaken &&
      !HasGapsFrom(stream(), last_))
    entries_read_ = Incremented(entries_read_);
  else if (is_delivery)
    entries_read_ = AddedThrough(stream(), id);
  last_ = id;
}

ItemRange ConsumerRequest::Deliver(size_t count, bool awaits_ack) {
  ItemRange range = stream().After(last_);
  range.count = std::min(range.count, count);
  stream().items().ForEach(range, false, [&](std::string_view item) {
    SkipTo(StreamItem::Of(item).id, /*is_delivery=*/true);
    if (awaits_ack) changed_.insert_or_assign(changed_.end(), last_, Delivery{now_, 1});
  });
  is_active_ = is_active_ || (awaits_ack && range.count > 0);
  return range;
}

std::vector<StreamId> ConsumerRequest::Redeliver(StreamId after, size_t count) {
  std::vector<StreamId> ids;
  if (consumer_ != nullptr)
    at_.group->WhilePending(after.Next(), consumer_, [&](const PendingEntry& each) {
      ids.push_back(each.id);
      return ids.size() < count;
    });
  if (!changed_.empty()) {
    for (auto own = changed_.upper_bound(after); own != changed_.end(); ++own)
      ids.push_back(own->first);
    std::ranges::sort(ids);
    ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
    ids.resize(std::min(ids.size(), count));
  }
  for (const StreamId id : ids)
    if (const std::optional<Delivery> before = FindPending(id); before && stream().Has(id))
      changed_[id] = Delivery{now_, Incremented(before->count)};
  return ids;
}

ConsumerRequest::Claimed ConsumerRequest::Take(StreamId id, const Claim& claim) {
  const std::optional<Delivery> before = FindPending(id);
  if (!before && !claim.forces) return Claimed::kNo;
  if (!stream().Has(id)) {
    if (!before) return Claimed::kNo;
    changed_[id].reset();
    return Claimed::kDeleted;
  }
  if (before && IdleSince(before->time, now_) < claim.idle_min) return Claimed::kNo;
  const int64_t count = before ? before->count : 1;
  changed_[id] = Delivery{claim.delivered,
                          claim.deliveries.value_or(claim.counts ? Incremented(count) : count)};
  is_active_ = true;
  return Claimed::kYes;
}

void ConsumerRequest::Finish(uint32_t db, const KeyRef& key, WriteBatch& batch) const {
  using enum GroupElement::Kind;
  constexpr TimeMs kSeenStepMs = 10;
  const bool has_moved = last_ != at_.group->last();
  if (!has_moved && changed_.empty() && consumer_ != nullptr && consumer_->seen <= now_ &&
      now_ - consumer_->seen < kSeenStepMs)
    return;
  std::vector<GroupElement> put;
  std::vector<GroupElement> removed;
  put.reserve(2 + changed_.size());
  if (has_moved) put.push_back({kGroup, at_.name, {}, last_, entries_read_});
  const TimeMs was_active = consumer_ != nullptr ? consumer_->active : GroupElement::kNone;
  const TimeMs active = is_active_ ? now_ : was_active;
  if (consumer_ == nullptr || consumer_->seen != now_ || active != was_active)
    put.push_back({kConsumer, at_.name, name_, {}, 0, now_, active});
  for (const auto& [id, delivery] : changed_) {
    if (delivery)
      put.push_back({kPending, at_.name, name_, id, delivery->count, delivery->time});
    else
      removed.push_back({kPending, at_.name, {}, id});
  }
  batch.GroupPut(db, key, put);
  batch.GroupRemove(db, key, removed);
}

}  // namespace cloakroom
