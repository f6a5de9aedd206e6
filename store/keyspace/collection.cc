#include "store/keyspace/collection.h"

#include <absl/container/btree_set.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "store/base/hash.h"

namespace cloakroom {
namespace {

Position Locate(const void* context, std::string_view key) {
  return PositionOfHash(HashBytes(key, static_cast<const Collection*>(context)->seed));
}

}  // namespace

/// The members that have a deadline, earliest first. Two of them may have equal positions.
struct Collection::Deadlines : absl::btree_multiset<std::pair<TimeMs, BriefPosition>> {
  /// The first member that lives at `now`.
  [[nodiscard]] const_iterator After(TimeMs now) const { return lower_bound({now + 1, {}}); }
};

Collection::Collection(uint64_t hash_seed)
    : seed(hash_seed),
      table({.count_slots = false, .expires = false, .locate = Locate, .context = this}) {}

Collection::~Collection() = default;

KeyRef Collection::Ref(std::string_view member) const { return {member, Locate(this, member)}; }

void Collection::Put(std::string_view member, std::string_view value, TimeMs deadline) {
  const KeyRef ref = Ref(member);
  Entry* entry = table.Find(ref);
  if (entry == nullptr)
    entry = table.Insert(ref, ValueType::kString, Encoding::kPlain, value.size());
  else if (entry->value_size() != value.size())
    entry = table.Resize(ref, entry, value.size());
  else
    table.WillChange(ref);
  if (!value.empty()) std::memcpy(entry->value_data(), value.data(), value.size());
  if (entry->deadline() != deadline) SetDeadline(ref, entry, deadline);
}

bool Collection::Remove(std::string_view member) {
  const KeyRef ref = Ref(member);
  Entry* const entry = table.Find(ref);
  if (entry == nullptr) return false;
  Erase(ref, entry);
  return true;
}

void Collection::Erase(const KeyRef& member, Entry* entry) {
  if (entry->deadline() != kNoDeadline) SetDeadline(member, entry, kNoDeadline);
  table.Erase(member, entry);
}

void Collection::SetDeadline(const KeyRef& member, Entry* entry, TimeMs deadline) {
  const BriefPosition position = BriefPosition::Of(member.position);
  if (deadlines_ == nullptr) deadlines_ = std::make_unique<Deadlines>();
  if (entry->deadline() != kNoDeadline)
    deadlines_->erase(deadlines_->find({entry->deadline(), position}));
  if (deadline != kNoDeadline) deadlines_->insert({deadline, position});
  if (deadlines_->empty()) deadlines_.reset();
  table.SetDeadline(member, entry, deadline);
}

bool Collection::RemoveIfDead(std::string_view member, TimeMs now) {
  if (deadlines_ == nullptr || deadlines_->begin()->first > now) return false;
  const KeyRef ref = Ref(member);
  Entry* const entry = table.Find(ref);
  if (entry == nullptr || entry->LiveAt(now)) return false;
  Erase(ref, entry);
  return true;
}

bool Collection::RemoveOneDead(TimeMs now) {
  if (deadlines_ == nullptr || deadlines_->begin()->first > now) return false;
  const std::pair<TimeMs, BriefPosition> first = *deadlines_->begin();
  Entry* dead = nullptr;
  table.ForEachAt(first.second, [&](Entry* entry) {
    if (entry->deadline() == first.first) dead = entry;
  });
  CHECK(dead != nullptr);
  Erase(Ref(dead->key()), dead);
  return true;
}

size_t Collection::CountLive(TimeMs now) const {
  if (deadlines_ == nullptr) return table.size();
  const Deadlines& all = *deadlines_;
  return table.size() - static_cast<size_t>(std::distance(all.begin(), all.After(now)));
}

bool Collection::AnyLive(TimeMs now) const {
  return deadlines_ == nullptr || deadlines_->size() < table.size() ||
         deadlines_->rbegin()->first > now;
}

TimeMs Collection::NextDeadline(TimeMs now) const {
  if (deadlines_ == nullptr) return kNoDeadline;
  const auto next = deadlines_->After(now);
  return next == deadlines_->cend() ? kNoDeadline : next->first;
}

Table::Memory Collection::memory() const {
  Table::Memory sum = table.memory();
  if (deadlines_ != nullptr) sum.wheel_bytes += kDeadlineBytes * deadlines_->size();
  return sum;
}

bool Collection::Drain(size_t budget) {
  if (deadlines_ != nullptr) {
    const auto count = static_cast<std::ptrdiff_t>(std::min(budget, deadlines_->size()));
    deadlines_->erase(std::prev(deadlines_->end(), count), deadlines_->end());
    if (deadlines_->empty()) deadlines_.reset();
  }
  return table.Drain(budget, [](Entry*) {});
}

std::unique_ptr<Collection> CopyCollection(const Collection& collection) {
  auto copy = std::make_unique<Collection>(collection.seed);
  uint64_t cursor = 0;
  do {
    cursor = collection.table.Scan(cursor, [&copy](Entry& member) {
      copy->Put(member.key(), member.value(), member.deadline());
    });
  } while (cursor != 0);
  return copy;
}

}  // namespace cloakroom
