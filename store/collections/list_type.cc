#include "store/collections/list_type.h"

#include <vector>

#include "store/base/byte_buffer.h"
#include "store/collections/item_sequence.h"

namespace cloakroom {
namespace {

class LargeList final : public ItemCollection {
 public:
  [[nodiscard]] std::unique_ptr<Collection> Copy() const override {
    auto copy = std::make_unique<LargeList>();
    copy->tree().CopyFrom(tree());
    return copy;
  }
  [[nodiscard]] bool Load(ElementRun elements) override {
    ByteBuffer compact;
    for (const Element& each : elements) compact.AppendSized(each.name);
    tree().Append(compact.view());
    return true;
  }

 private:
  void VisitItem(std::string_view item, ByteBuffer& /*scratch*/,
                 VisitElement visit) const override {
    visit({item});
  }
};

bool IsSmallList(size_t elements, size_t bytes) {
  return elements <= kCompactMembersMax && bytes <= kCompactBytesMax;
}

void SpliceList(const Op& op, CollectionEdit& edit) {
  const ItemRange range = RangeOf(op, ItemView(edit.entry()).size());
  if (!edit.is_large()) {
    SmallItems items(edit);
    if (IsSmallList(items.size() - range.count + op.count,
                    items.size_bytes() + op.payload.size())) {
      items.Splice(range, op.payload, op.count);
      items.WriteBack(Encoding::kPlain);
      return;
    }
    items.BecomeLarge(std::make_unique<LargeList>());
  }
  ItemTree& tree = ItemCollection::Of(*edit.entry()).tree();
  tree.Erase(range.first, range.count);
  if (range.first == tree.size() && op.count > 1) return tree.Append(op.payload);
  ElementReader elements(op.payload);
  if (range.first > 0 || op.count == 1) {
    for (size_t at = range.first; elements.more(); ++at) tree.Insert(at, elements.Next());
    return;
  }
  // Insert each element at index 0, in reverse order, so that the leaves end up full.
  std::vector<std::string_view> front(op.count);
  for (std::string_view& element : front) element = elements.Next();
  for (; !front.empty(); front.pop_back()) tree.Insert(0, front.back());
}

class ListType final : public CollectionType {
 public:
  [[nodiscard]] std::string_view name() const override { return "list"; }
  [[nodiscard]] bool has_values() const override { return false; }
  [[nodiscard]] std::string_view EncodingName(const Entry& /*entry*/) const override {
    return "quicklist";
  }
  [[nodiscard]] const NamedType* named() const override { return nullptr; }

  [[nodiscard]] size_t Size(const Entry& entry, TimeMs /*now*/) const override {
    return ItemView(&entry).size();
  }
  void ForEach(const Entry& entry, TimeMs /*now*/, VisitElement visit) const override {
    const ItemView list(&entry);
    list.ForEach(list.all(), false, [&visit](std::string_view item) { visit({item}); });
  }

  [[nodiscard]] OpKind PutKind(std::string_view /*name*/) const override {
    return OpKind::kListSplice;
  }
  [[nodiscard]] bool Apply(const Op& op, CollectionEdit& edit) const override {
    if (op.kind == OpKind::kListRemove) return EraseRange(op, edit);
    SpliceList(op, edit);
    return true;
  }

  [[nodiscard]] MemoryNeed MemoryFor(const Op& op, const Entry* /*entry*/, const Planned& before,
                                     const CompactLimits& /*limits*/) const override {
    return {
        .known_bytes = 0,
        .element_bytes = ItemCollection::OverheadOf(op),
        .widened_bytes = kVarintBytesMax,
        .may_outgrow = !IsSmallList(before.elements + op.count, before.bytes + op.payload.size())};
  }

  [[nodiscard]] bool IsWellFormed(Encoding encoding, std::string_view value) const override {
    return encoding == Encoding::kPlain && SmallItems::IsWellFormed(value);
  }
  [[nodiscard]] std::unique_ptr<Collection> NewCollection(uint64_t /*hash_seed*/) const override {
    return std::make_unique<LargeList>();
  }
};

constexpr ListType kLists{};

}  // namespace

constinit const CollectionType& kListType = kLists;

}  // namespace cloakroom
