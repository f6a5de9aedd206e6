// The changes of hashes whose fields have deadlines, or get them.

#include <algorithm>
#include <vector>

#include "store/keyspace/collection_edit.h"
#include "store/keyspace/packed.h"
#include "store/keyspace/timed_pack.h"

namespace cloakroom {
namespace {

std::vector<FieldValue>::iterator FindField(std::vector<FieldValue>& fields,
                                            std::string_view name) {
  return std::find_if(fields.begin(), fields.end(),
                      [name](const FieldValue& each) { return each.field == name; });
}

}  // namespace

/// The live fields of the packed hash. Those that it leaves out count as expired.
std::vector<FieldValue> CollectionEdit::LiveFields() {
  std::vector<FieldValue> fields;
  HashForEach(*entry_, kBeforeAllDeadlines, [&](const FieldValue& field) {
    if (field.LiveAt(context_.now))
      fields.push_back(field);
    else
      ++expired_;
  });
  return fields;
}

/// Packs `fields`, which may point into the entry. Without a deadline they get the plain form.
void CollectionEdit::WriteFields(std::span<const FieldValue> fields, bool wide) {
  const bool timed = std::any_of(fields.begin(), fields.end(), [](const FieldValue& field) {
    return field.deadline != kNoDeadline;
  });
  std::string& packed = context_.scratch;
  packed.clear();
  for (const FieldValue& field : fields) {
    if (timed) {
      AppendTimed(packed, field);
    } else {
      AppendSized(packed, field.field);
      AppendSized(packed, field.value);
    }
  }
  if (timed) return WriteBack(ValueType::kHash, wide ? Encoding::kTimedWide : Encoding::kTimed);
  WriteBack(ValueType::kHash, wide ? Encoding::kWide : Encoding::kPlain);
}

void CollectionEdit::HashSetTimed(ElementReader elements) {
  std::vector<FieldValue> fields = LiveFields();
  const PackedLimits& limits = context_.limits;
  bool wide = !HashIsSmall(*entry_);
  size_t bytes = entry_->value_size();
  while (elements.more()) {
    const std::string_view name = elements.Next();
    const FieldValue field{name, elements.Next()};
    wide |= std::max(name.size(), field.value.size()) > limits.hash_value_bytes_max;
    bytes += name.size() + field.value.size();
    if (const auto old = FindField(fields, name); old != fields.end()) {
      bytes -= name.size() + old->value.size();
      *old = field;
    } else {
      fields.push_back(field);
    }
    if (fields.size() <= limits.hash_entries_max && (!wide || bytes <= kPackedBytesMax)) continue;
    // The fields point into the entry, which is about to hold the collection instead.
    auto collection = std::make_unique<Collection>(context_.seed);
    for (const FieldValue& each : fields) collection->Put(each.field, each.value, each.deadline);
    context_.inside += collection->memory();
    return HashSetTable(BecomeTable(ValueType::kHash, std::move(collection)), elements);
  }
  WriteFields(fields, wide);
}

bool CollectionEdit::HashDeleteTimed(ElementReader elements) {
  std::vector<FieldValue> fields = LiveFields();
  while (elements.more())
    if (const auto at = FindField(fields, elements.Next()); at != fields.end()) fields.erase(at);
  if (!fields.empty()) WriteFields(fields, !HashIsSmall(*entry_));
  return !fields.empty();
}

void CollectionEdit::HashSetDeadlines(ElementReader elements) {
  CHECK(entry_ != nullptr && entry_->type() == ValueType::kHash);
  if (HashIsPacked(*entry_)) {
    std::vector<FieldValue> fields = LiveFields();
    while (elements.more()) {
      const auto at = FindField(fields, elements.Next());
      const TimeMs deadline = elements.NextDeadline();
      if (at != fields.end() && at->LiveAt(context_.now)) at->deadline = deadline;
    }
    return WriteFields(fields, !HashIsSmall(*entry_));
  }
  Collection& collection = *CollectionOf(*entry_);
  context_.inside -= collection.memory();
  while (elements.more()) {
    const KeyRef name = collection.Ref(elements.Next());
    const TimeMs deadline = elements.NextDeadline();
    Entry* const field = collection.table.Find(name);
    if (field != nullptr && field->LiveAt(context_.now))
      collection.SetDeadline(name, field, deadline);
  }
  context_.inside += collection.memory();
}

void CollectionEdit::HashFreeDead(size_t budget) {
  if (HashIsPacked(*entry_)) return WriteFields(LiveFields(), !HashIsSmall(*entry_));
  Collection& collection = *CollectionOf(*entry_);
  context_.inside -= collection.memory();
  for (; budget > 0 && collection.RemoveOneDead(context_.now); --budget) {
    ++expired_;
    collection.table.Compact(kCompactPerRemoval);
  }
  context_.inside += collection.memory();
}

void CollectionEdit::HashLoad(std::span<const FieldValue> fields, bool wide) {
  CHECK(entry_ == nullptr && !fields.empty());
  WriteFields(fields, wide);
}

}  // namespace cloakroom
