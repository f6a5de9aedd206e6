#include "store/collections/set_type.h"

#include "store/base/number.h"
#include "store/base/put.h"
#include "store/collections/collection_edit.h"
#include "store/collections/compact.h"
#include "store/collections/element_table.h"
#include "store/collections/intset.h"
#include "store/collections/name_filter.h"
#include "store/collections/set_value.h"
#include "store/op/op_reader.h"
#include "store/op/write_batch.h"

namespace cloakroom {
namespace {

/// A set in one of the compact encodings, to which members are being added.
struct SmallSet {
  std::string& bytes;
  Encoding form;  // The encoding is kIntset or kPlain.
  size_t size;
  NameFilter members;  // used with kPlain

  /// Adds `member`. Returns false if the set would outgrow its compact encoding.
  [[nodiscard]] bool Add(std::string_view member, uint32_t intset_max) {
    int64_t value = 0;
    if (form == Encoding::kIntset) {
      const bool integer = ParseInteger(member, value);
      if (integer && IntsetContains(bytes, value)) return true;
      if (integer && size < intset_max) {
        IntsetAdd(bytes, value);
        ++size;
        return true;
      }
      if (size >= kCompactMembersMax) return false;
      IntsetToCompact();
    }
    CompactItem item;
    if (!members.Add(member) && CompactFind(bytes, member, 1, item)) return true;
    if (size >= kCompactMembersMax || bytes.size() + member.size() > kCompactBytesMax) return false;
    AppendSized(bytes, member);
    ++size;
    return true;
  }

  [[nodiscard]] std::unique_ptr<ElementTable> AsTable(uint64_t seed, size_t expected) const {
    auto table = std::make_unique<ElementTable>(seed, expected);
    if (form == Encoding::kIntset) {
      ForEachDigits([&table](std::string_view member) { table->Put({member}); });
    } else {
      CompactWalk walk(bytes);
      for (CompactItem item; walk.Next(item);) table->Put({item.bytes});
    }
    return table;
  }

 private:
  void IntsetToCompact() {
    std::string compact;
    ForEachDigits([&](std::string_view member) {
      AppendSized(compact, member);
      members.Add(member);
    });
    bytes.assign(compact);
    form = Encoding::kPlain;
  }

  template <typename Visit>
  void ForEachDigits(Visit visit) const {
    for (size_t i = 0; i < size; ++i) {
      char digits[kIntegerTextMax];
      const char* const end = PutInteger(digits, IntsetAt(bytes, i));
      visit(std::string_view(digits, static_cast<size_t>(end - digits)));
    }
  }
};

void PutTableMembers(CollectionEdit& edit, ElementReader members) {
  ElementTable& table = ElementTable::Of(*edit.entry());
  ForEachRun(members, /*has_values=*/false, [&table](ElementRun run) { table.PutAll(run); });
}

void PutMembers(CollectionEdit& edit, ElementReader members, size_t count) {
  if (edit.is_large()) return PutTableMembers(edit, members);
  SmallSet set{edit.context().scratch, Encoding::kIntset, 0, NameFilter(count)};
  if (const Entry* const entry = edit.entry()) {
    set.form = entry->encoding();
    set.bytes.assign(entry->value());
    set.size = SetSize(*entry);
    if (set.members.is_used() && set.form == Encoding::kPlain)
      SetForEach(*entry, [&set](std::string_view member) { set.members.Add(member); });
  } else {
    set.bytes.clear();
  }
  while (members.more()) {
    const ElementReader rest = members;
    if (!set.Add(members.Next(), edit.context().limits.set_intset_entries_max)) {
      edit.BecomeLarge(set.AsTable(edit.context().seed, count));
      return PutTableMembers(edit, rest);
    }
  }
  edit.WriteBack(set.form);
}

/// Deletes members from a set. Returns whether any member is left.
bool DeleteMembers(CollectionEdit& edit, ElementReader members) {
  Entry& entry = *edit.entry();
  if (edit.is_large()) return ElementTable::Of(entry).Remove(members);
  char* const data = entry.value_data();
  size_t size = entry.value_size();
  while (members.more()) {
    const std::string_view member = members.Next();
    int64_t value = 0;
    if (!SetIsIntset(entry))
      size = CompactRemove(data, size, member, 1);
    else if (ParseInteger(member, value))
      size = IntsetRemove(data, size, value);
  }
  const bool any_left = SetIsIntset(entry) ? IntsetSize({data, size}) > 0 : size > 0;
  if (any_left) edit.Shrink(size);
  return any_left;
}

class SetType final : public NamedType {
 public:
  [[nodiscard]] std::string_view name() const override { return "set"; }
  [[nodiscard]] bool has_values() const override { return false; }
  [[nodiscard]] std::string_view EncodingName(const Entry& entry) const override {
    return SetIsIntset(entry) ? "intset" : "hashtable";
  }

  [[nodiscard]] size_t Size(const Entry& entry, TimeMs /*now*/) const override {
    return SetSize(entry);
  }
  void ForEach(const Entry& entry, TimeMs /*now*/, VisitElement visit) const override {
    SetForEach(entry, [&visit](std::string_view member) { visit({member}); });
  }
  bool Find(const Entry& entry, std::string_view name, TimeMs /*now*/,
            VisitElement visit) const override {
    const bool found = SetContains(entry, name);
    if (found) visit({name});
    return found;
  }
  uint64_t Scan(const Entry& entry, TimeMs /*now*/, uint64_t cursor,
                VisitElement visit) const override {
    return SetScan(entry, cursor, [&visit](std::string_view member) { visit({member}); });
  }

  [[nodiscard]] OpKind PutKind(std::string_view /*name*/) const override { return OpKind::kSetAdd; }
  void Remove(uint32_t db, const KeyRef& key, std::span<const std::string_view> names,
              WriteBatch& batch) const override {
    batch.SetRemove(db, key, names);
  }

  void ReadOp(const Op& op, const Entry* /*entry*/, VisitElement visit) const override {
    for (ElementReader members(op.payload); members.more();) visit({members.Next()});
  }
  [[nodiscard]] bool Apply(const Op& op, CollectionEdit& edit) const override {
    const ElementReader members(op.payload);
    if (op.kind == OpKind::kSetRemove) return DeleteMembers(edit, members);
    PutMembers(edit, members, op.count);
    return true;
  }

  [[nodiscard]] MemoryNeed MemoryFor(const Op& op, const Entry* entry, const Planned& before,
                                     const CompactLimits& /*limits*/) const override {
    size_t known = 0;
    if (entry != nullptr &&
        (entry->encoding() == Encoding::kTable || op.count <= kCompactLookupsMax)) {
      ReadOp(op, entry, [&](const Element& member) {
        if (SetContains(*entry, member.name))
          known += member.name.size() + ElementTable::kElementBytes;
      });
    }
    // The integers of an intset may widen to eight bytes each, or be converted to decimal text.
    return {.known_bytes = known,
            .element_bytes = ElementTable::kElementBytes,
            .widened_bytes = size_t{8} * op.count + (before.is_unchanged ? before.bytes : 0),
            .may_outgrow = before.elements + op.count > kCompactMembersMax ||
                           before.bytes + op.payload.size() > kCompactBytesMax};
  }

  [[nodiscard]] bool IsWellFormed(Encoding encoding, std::string_view value) const override {
    if (encoding == Encoding::kIntset) return IsWellFormedIntset(value);
    return encoding == Encoding::kPlain && IsWellFormedCompact(value, 1);
  }
  [[nodiscard]] std::unique_ptr<Collection> NewCollection(uint64_t hash_seed) const override {
    return std::make_unique<ElementTable>(hash_seed);
  }
};

constexpr SetType kSets{};

}  // namespace

constinit const CollectionType& kSetType = kSets;

}  // namespace cloakroom
