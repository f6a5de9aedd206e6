#include "store/collections/element_table.h"

#include <absl/container/btree_set.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>
#include <vector>

#include "store/base/hash.h"
#include "store/table/table_capture.h"

namespace cloakroom {
namespace {

// The background sweep does not compact a collection's table, so each removal compacts a little.
constexpr size_t kCompactPerRemoval = 2;

class ElementCapture final : public Collection::Capture, private TableCapture::Sink {
 public:
  ElementCapture(Table& table, TimeMs time, Collection::TakeElement take)
      : time_(time), take_(std::move(take)), walk_(table, *this) {}

  bool Step(size_t& budget) override { return walk_.Step(budget); }
  [[nodiscard]] size_t memory_bytes() const override { return sizeof *this + walk_.memory_bytes(); }

 private:
  void Take(const Entry& entry) override {
    if (entry.LiveAt(time_)) take_(ElementTable::ElementOf(entry));
  }

  const TimeMs time_;
  const Collection::TakeElement take_;
  TableCapture walk_;
};

}  // namespace

/// The elements that have a deadline, earliest first. Two of them may have equal positions.
struct ElementTable::Deadlines : absl::btree_multiset<std::pair<TimeMs, BriefPosition>> {
  /// Returns the first element that has not expired at `now`.
  [[nodiscard]] const_iterator After(TimeMs now) const { return lower_bound({now + 1, {}}); }
};

ElementTable::ElementTable(uint64_t hash_seed, size_t expected)
    : seed_(hash_seed),
      table_({.count_slots = false, .expires = false, .locate = Locate, .context = this}) {
  table_.Reserve(expected);
}

ElementTable::~ElementTable() = default;

Position ElementTable::Locate(const void* context, std::string_view name) {
  return PositionOfHash(HashBytes(name, static_cast<const ElementTable*>(context)->seed_));
}

const Entry* ElementTable::Find(std::string_view name) const { return table_.Find(Ref(name)); }

void ElementTable::ForEach(TimeMs now, VisitElement visit) const {
  table_.ForEach([&](const Entry& entry) {
    if (entry.LiveAt(now)) visit(ElementOf(entry));
  });
}

void ElementTable::Put(const Element& element) { Put(Ref(element.name), element); }

void ElementTable::PutAll(ElementRun elements) {
  DCHECK(elements.size() <= kRunElementsMax);
  std::array<uint64_t, kRunElementsMax> hashes;
  for (size_t i = 0; i < elements.size(); ++i) {
    hashes[i] = HashBytes(elements[i].name, seed_);
    table_.PrefetchBucket(PositionOfHash(hashes[i]));
  }
  for (size_t i = 0; i < elements.size(); ++i)
    Put({elements[i].name, PositionOfHash(hashes[i])}, elements[i]);
}

void ElementTable::Put(const KeyRef& name, const Element& element) {
  const std::string_view value = element.value;
  Entry* entry = table_.Find(name);
  if (entry == nullptr)
    entry = table_.Insert(name, ValueType::kString, Encoding::kPlain, value.size());
  else if (entry->value_size() != value.size())
    entry = table_.Resize(name, entry, value.size());
  else
    table_.WillChange(name);
  if (!value.empty()) std::memcpy(entry->value_data(), value.data(), value.size());
  if (entry->deadline() != element.deadline) SetDeadline(name, entry, element.deadline);
}

bool ElementTable::Remove(ElementReader names) {
  for (; names.more(); table_.Compact(kCompactPerRemoval)) {
    const KeyRef ref = Ref(names.Next());
    if (Entry* const entry = table_.Find(ref)) Erase(ref, entry);
  }
  return table_.size() > 0;
}

void ElementTable::Erase(const KeyRef& name, Entry* entry) {
  if (entry->deadline() != kNoDeadline) SetDeadline(name, entry, kNoDeadline);
  table_.Erase(name, entry);
}

void ElementTable::SetDeadline(std::string_view name, TimeMs deadline, TimeMs now) {
  const KeyRef ref = Ref(name);
  Entry* const entry = table_.Find(ref);
  if (entry != nullptr && entry->LiveAt(now)) SetDeadline(ref, entry, deadline);
}

void ElementTable::SetDeadline(const KeyRef& name, Entry* entry, TimeMs deadline) {
  const BriefPosition position = BriefPosition::Of(name.position);
  if (deadlines_ == nullptr) deadlines_ = std::make_unique<Deadlines>();
  if (entry->deadline() != kNoDeadline)
    deadlines_->erase(deadlines_->find({entry->deadline(), position}));
  if (deadline != kNoDeadline) deadlines_->insert({deadline, position});
  if (deadlines_->empty()) deadlines_.reset();
  table_.SetDeadline(name, entry, deadline);
}

bool ElementTable::RemoveIfDead(std::string_view name, TimeMs now) {
  if (deadlines_ == nullptr || deadlines_->begin()->first > now) return false;
  const KeyRef ref = Ref(name);
  Entry* const entry = table_.Find(ref);
  if (entry == nullptr || entry->LiveAt(now)) return false;
  Erase(ref, entry);
  return true;
}

bool ElementTable::RemoveOneDead(TimeMs now) {
  if (deadlines_ == nullptr || deadlines_->begin()->first > now) return false;
  const std::pair<TimeMs, BriefPosition> first = *deadlines_->begin();
  Entry* dead = nullptr;
  table_.ForEachAt(first.second, [&](Entry* entry) {
    if (entry->deadline() == first.first) dead = entry;
  });
  CHECK(dead != nullptr);
  Erase(Ref(dead->key()), dead);
  table_.Compact(kCompactPerRemoval);
  return true;
}

size_t ElementTable::CountLive(TimeMs now) const {
  if (deadlines_ == nullptr) return table_.size();
  const Deadlines& all = *deadlines_;
  return table_.size() - static_cast<size_t>(std::distance(all.begin(), all.After(now)));
}

bool ElementTable::AnyLive(TimeMs now) const {
  return deadlines_ == nullptr || deadlines_->size() < table_.size() ||
         deadlines_->rbegin()->first > now;
}

TimeMs ElementTable::NextDeadline(TimeMs now) const {
  if (deadlines_ == nullptr) return kNoDeadline;
  const auto next = deadlines_->After(now);
  return next == deadlines_->cend() ? kNoDeadline : next->first;
}

Table::Memory ElementTable::memory() const {
  Table::Memory sum = table_.memory();
  if (deadlines_ != nullptr) sum.wheel_bytes += kDeadlineBytes * deadlines_->size();
  return sum;
}

std::unique_ptr<Collection> ElementTable::Copy() const {
  auto copy = std::make_unique<ElementTable>(seed_, size());
  std::vector<Element> run;
  ForEach(kBeforeAllDeadlines, [&](const Element& each) {
    run.push_back(each);
    if (run.size() < kRunElementsMax) return;
    copy->PutAll(run);
    run.clear();
  });
  copy->PutAll(run);
  return copy;
}

bool ElementTable::Load(ElementRun elements) {
  const size_t before = table_.size();
  PutAll(elements);
  return table_.size() == before + elements.size();
}

bool ElementTable::Drain(size_t budget) {
  if (deadlines_ != nullptr) {
    const auto count = static_cast<std::ptrdiff_t>(std::min(budget, deadlines_->size()));
    deadlines_->erase(std::prev(deadlines_->end(), count), deadlines_->end());
    if (deadlines_->empty()) deadlines_.reset();
  }
  return table_.Discard(budget);
}

std::unique_ptr<Collection::Capture> ElementTable::BeginCapture(TimeMs time, TakeElement take) {
  return std::make_unique<ElementCapture>(table_, time, std::move(take));
}

}  // namespace cloakroom
