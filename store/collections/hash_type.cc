#include "store/collections/hash_type.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "store/collections/collection_edit.h"
#include "store/collections/compact.h"
#include "store/collections/element_table.h"
#include "store/collections/hash_value.h"
#include "store/collections/name_filter.h"
#include "store/collections/timed_walk.h"
#include "store/op/op_reader.h"
#include "store/op/write_batch.h"

namespace cloakroom {
namespace {

// Large hashes

void PutTableFields(CollectionEdit& edit, ElementReader elements) {
  ElementTable& table = ElementTable::Of(*edit.entry());
  ForEachRun(elements, /*has_values=*/true, [&](ElementRun fields) {
    for (const Element& field : fields)
      if (table.RemoveIfDead(field.name, edit.context().now)) edit.CountExpired();
    table.PutAll(fields);
  });
}

// Compact hashes with field deadlines

std::vector<Element>::iterator FindField(std::vector<Element>& fields, std::string_view name) {
  return std::find_if(fields.begin(), fields.end(),
                      [name](const Element& each) { return each.name == name; });
}

/// Returns the live fields of a compact hash, and counts the other fields as expired.
std::vector<Element> LiveFields(CollectionEdit& edit) {
  std::vector<Element> fields;
  HashForEach(*edit.entry(), kBeforeAllDeadlines, [&](const Element& field) {
    if (field.LiveAt(edit.context().now))
      fields.push_back(field);
    else
      edit.CountExpired();
  });
  return fields;
}

/// Encodes `fields`, which may point into the entry. Uses the plain form if none has a deadline.
void WriteFields(CollectionEdit& edit, std::span<const Element> fields, bool wide) {
  const bool timed = std::any_of(fields.begin(), fields.end(), [](const Element& field) {
    return field.deadline != kNoDeadline;
  });
  std::string& compact = edit.context().scratch;
  compact.clear();
  for (const Element& field : fields) {
    if (timed) {
      AppendTimed(compact, field);
    } else {
      AppendSized(compact, field.name);
      AppendSized(compact, field.value);
    }
  }
  if (timed) return edit.WriteBack(wide ? Encoding::kTimedWide : Encoding::kTimed);
  edit.WriteBack(wide ? Encoding::kWide : Encoding::kPlain);
}

void PutTimedFields(CollectionEdit& edit, ElementReader elements) {
  std::vector<Element> fields = LiveFields(edit);
  const CompactLimits& limits = edit.context().limits;
  bool wide = !HashIsSmall(*edit.entry());
  size_t bytes = edit.entry()->value_size();
  while (elements.more()) {
    const std::string_view name = elements.Next();
    const Element field{name, elements.Next()};
    wide |= std::max(name.size(), field.value.size()) > limits.hash_value_bytes_max;
    bytes += name.size() + field.value.size();
    if (const auto old = FindField(fields, name); old != fields.end()) {
      bytes -= name.size() + old->value.size();
      *old = field;
    } else {
      fields.push_back(field);
    }
    if (fields.size() <= limits.hash_entries_max && (!wide || bytes <= kCompactBytesMax)) continue;
    auto table = std::make_unique<ElementTable>(edit.context().seed);
    for (const Element& each : fields) table->Put(each);
    edit.BecomeLarge(std::move(table));
    return PutTableFields(edit, elements);
  }
  WriteFields(edit, fields, wide);
}

bool DeleteTimedFields(CollectionEdit& edit, ElementReader names) {
  std::vector<Element> fields = LiveFields(edit);
  while (names.more())
    if (const auto at = FindField(fields, names.Next()); at != fields.end()) fields.erase(at);
  if (!fields.empty()) WriteFields(edit, fields, !HashIsSmall(*edit.entry()));
  return !fields.empty();
}

// Compact hashes without deadlines

/// Overwrites or appends a field of a compact hash, in O(size). Returns true if the field is new.
bool CompactPut(std::string& compact, NameFilter& names, std::string_view field,
                std::string_view value) {
  CompactItem name, old;
  if (names.Add(field) || !CompactFind(compact, field, 2, name, &old)) {
    AppendSized(compact, field);
    AppendSized(compact, value);
    return true;
  }
  const auto start = static_cast<size_t>(old.start - compact.data());
  const auto size = static_cast<size_t>(old.bytes.end() - old.start);
  char prefix[kVarintBytesMax];
  const auto prefix_size = static_cast<size_t>(PutVarint(prefix, value.size()) - prefix);
  compact.replace(start, size, value);
  compact.insert(start, prefix, prefix_size);
  return false;
}

/// A table with the fields of `compact`, and then the `rest` of an op that has `count` fields.
std::unique_ptr<Collection> TableOfFields(std::string_view compact, ElementReader rest,
                                          size_t count, uint64_t seed) {
  auto table = std::make_unique<ElementTable>(seed, count);
  CompactWalk walk(compact);
  for (CompactItem field, value; walk.Next(field);) {
    CHECK(walk.Next(value));
    table->Put({field.bytes, value.bytes});
  }
  ForEachRun(rest, /*has_values=*/true, [&table](ElementRun fields) { table->PutAll(fields); });
  // If the op repeats many fields, the index is too large.
  if (table->size() < count / 2) return table->Copy();
  return table;
}

/// The fast path for one field of a compact hash, which it reads only once. Overwrites a value of
/// the same size in place, or appends a short field. Returns false for any other change.
bool PutOneField(CollectionEdit& edit, ElementReader elements) {
  const std::string_view field = elements.Next();
  const std::string_view value = elements.Next();
  Entry& entry = *edit.entry();
  size_t fields = 0;
  CompactWalk walk(entry.value());
  for (CompactItem name, old; walk.Next(name) && walk.Next(old); ++fields) {
    if (!name.Is(field)) continue;
    if (old.bytes.size() != value.size()) return false;
    std::ranges::copy(value, entry.value_data() + (old.bytes.data() - entry.value().data()));
    return true;
  }
  const CompactLimits& limits = edit.context().limits;
  if (entry.encoding() == Encoding::kWide || fields >= limits.hash_entries_max ||
      std::max(field.size(), value.size()) > limits.hash_value_bytes_max)
    return false;
  std::string& compact = edit.context().scratch.assign(entry.value());
  AppendSized(compact, field);
  AppendSized(compact, value);
  edit.WriteBack(Encoding::kPlain);
  return true;
}

// Applying hash ops

/// Sets `count` hash fields. `elements` alternates between field names and values.
void PutFields(CollectionEdit& edit, ElementReader elements, size_t count) {
  Entry* const entry = edit.entry();
  if (entry != nullptr) {
    if (edit.is_large()) return PutTableFields(edit, elements);
    if (IsTimed(entry->encoding())) return PutTimedFields(edit, elements);
    if (count == 1 && PutOneField(edit, elements)) return;
  }
  std::string& compact = edit.context().scratch;
  const CompactLimits& limits = edit.context().limits;
  compact.assign(entry != nullptr ? entry->value() : std::string_view());
  size_t fields = CompactCount(compact) / 2;
  bool wide = entry != nullptr && entry->encoding() == Encoding::kWide;
  NameFilter names(count);
  if (names.is_used() && entry != nullptr)
    HashForEach(*entry, kBeforeAllDeadlines, [&](const Element& each) { names.Add(each.name); });
  while (elements.more()) {
    const ElementReader rest = elements;
    const std::string_view field = elements.Next();
    const std::string_view value = elements.Next();
    wide |= std::max(field.size(), value.size()) > limits.hash_value_bytes_max;
    const bool fits = !wide || compact.size() + field.size() + value.size() <= kCompactBytesMax;
    if (fits && CompactPut(compact, names, field, value)) ++fields;
    if (!fits || fields > limits.hash_entries_max)
      return edit.BecomeLarge(TableOfFields(compact, rest, count, edit.context().seed));
  }
  edit.WriteBack(wide ? Encoding::kWide : Encoding::kPlain);
}

/// Sets the deadlines of hash fields. `elements` alternates between field names and deadlines.
void PutFieldDeadlines(CollectionEdit& edit, ElementReader elements) {
  const TimeMs now = edit.context().now;
  if (edit.is_large()) {
    while (elements.more()) {
      const std::string_view name = elements.Next();
      ElementTable::Of(*edit.entry()).SetDeadline(name, elements.NextDeadline(), now);
    }
    return;
  }
  std::vector<Element> fields = LiveFields(edit);
  while (elements.more()) {
    const auto at = FindField(fields, elements.Next());
    const TimeMs deadline = elements.NextDeadline();
    if (at != fields.end() && at->LiveAt(now)) at->deadline = deadline;
  }
  WriteFields(edit, fields, !HashIsSmall(*edit.entry()));
}

/// Deletes fields from a hash. Returns whether any field is left.
bool DeleteFields(CollectionEdit& edit, ElementReader names) {
  Entry& entry = *edit.entry();
  if (edit.is_large()) return ElementTable::Of(entry).Remove(names);
  if (IsTimed(entry.encoding())) return DeleteTimedFields(edit, names);
  size_t size = entry.value_size();
  while (names.more()) size = CompactRemove(entry.value_data(), size, names.Next(), 2);
  if (size > 0) edit.Shrink(size);
  return size > 0;
}

class HashType final : public NamedType {
 public:
  [[nodiscard]] std::string_view name() const override { return "hash"; }
  [[nodiscard]] bool has_values() const override { return true; }
  [[nodiscard]] std::string_view EncodingName(const Entry& entry) const override {
    if (entry.encoding() == Encoding::kTimed) return "listpackex";
    return HashIsSmall(entry) ? "listpack" : "hashtable";
  }

  [[nodiscard]] size_t Size(const Entry& entry, TimeMs now) const override {
    return HashSize(entry, now);
  }
  void ForEach(const Entry& entry, TimeMs now, VisitElement visit) const override {
    HashForEach(entry, now, visit);
  }
  bool Find(const Entry& entry, std::string_view name, TimeMs now,
            VisitElement visit) const override {
    const std::optional<Element> field = HashFind(entry, name, now);
    if (field) visit(*field);
    return field.has_value();
  }
  uint64_t Scan(const Entry& entry, TimeMs now, uint64_t cursor,
                VisitElement visit) const override {
    return HashScan(entry, now, cursor, visit);
  }

  [[nodiscard]] OpKind PutKind(std::string_view /*name*/) const override {
    return OpKind::kHashSet;
  }
  void Remove(uint32_t db, const KeyRef& key, std::span<const std::string_view> names,
              WriteBatch& batch) const override {
    batch.HashDelete(db, key, names);
  }

  void ReadOp(const Op& op, const Entry* /*entry*/, VisitElement visit) const override {
    for (ElementReader elements(op.payload); elements.more();) {
      Element field{elements.Next()};
      if (op.kind == OpKind::kHashSet) field.value = elements.Next();
      if (op.kind == OpKind::kHashDeadlines) field.deadline = elements.NextDeadline();
      visit(field);
    }
  }
  [[nodiscard]] bool Apply(const Op& op, CollectionEdit& edit) const override {
    const ElementReader elements(op.payload);
    if (op.kind == OpKind::kHashDelete) return DeleteFields(edit, elements);
    if (op.kind == OpKind::kHashDeadlines)
      PutFieldDeadlines(edit, elements);
    else
      PutFields(edit, elements, op.count);
    return true;
  }

  [[nodiscard]] MemoryNeed MemoryFor(const Op& op, const Entry* entry, const Planned& before,
                                     const CompactLimits& limits) const override {
    const bool looks_up =
        entry != nullptr && (!HashIsCompact(*entry) || op.count <= kCompactLookupsMax);
    size_t known = 0;
    bool wide = entry != nullptr && !HashIsSmall(*entry);
    ReadOp(op, entry, [&](const Element& field) {
      wide |= std::max(field.name.size(), field.value.size()) > limits.hash_value_bytes_max;
      if (!looks_up) return;
      if (const auto old = HashGet(*entry, field.name, kBeforeAllDeadlines))
        known += field.name.size() + old->size() + 2;
    });
    return {.known_bytes = known,
            .element_bytes = ElementTable::kElementBytes,
            .widened_bytes = 0,
            .may_outgrow = before.elements + op.count > limits.hash_entries_max ||
                           (wide && before.bytes + op.payload.size() > kCompactBytesMax)};
  }

  [[nodiscard]] bool IsWellFormed(Encoding encoding, std::string_view value) const override {
    return (encoding == Encoding::kPlain || encoding == Encoding::kWide) &&
           IsWellFormedCompact(value, 2);
  }
  [[nodiscard]] std::unique_ptr<Collection> NewCollection(uint64_t hash_seed) const override {
    return std::make_unique<ElementTable>(hash_seed);
  }
};

constexpr HashType kHashes{};

}  // namespace

constinit const CollectionType& kHashType = kHashes;

void HashFreeDead(CollectionEdit& edit, size_t budget) {
  if (!edit.is_large()) return WriteFields(edit, LiveFields(edit), !HashIsSmall(*edit.entry()));
  ElementTable& table = ElementTable::Of(*edit.entry());
  for (; budget > 0 && table.RemoveOneDead(edit.context().now); --budget) edit.CountExpired();
}

void HashLoadTimed(CollectionEdit& edit, std::string_view fields, bool wide) {
  CHECK(edit.entry() == nullptr && !fields.empty());
  std::vector<Element> all;
  TimedWalk walk(fields);
  for (Element field; walk.Next(field);) all.push_back(field);
  WriteFields(edit, all, wide);
}

}  // namespace cloakroom
