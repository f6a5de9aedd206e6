#include "store/collections/stream_type.h"

#include <algorithm>
#include <string>
#include <utility>

#include "store/collections/stream_value.h"
#include "store/collections/value_types.h"

namespace cloakroom {
namespace {

// An op with fewer elements is applied one by one, which needs no temporary memory.
constexpr size_t kBulkElementsMin = 16;

// The size limit of a compact stream. Every change copies it, but a tree costs over a kilobyte.
constexpr size_t kSmallStreamBytesMax = 2 << 10;

/// A small stream that an op is modifying in the edit's scratch buffer.
class SmallStreamEdit {
 public:
  explicit SmallStreamEdit(CollectionEdit& edit) : edit_(edit), items_(edit.context().scratch) {
    const StreamView stored(edit.entry());
    head = stored.head();
    count_ = stored.size();
    items_.assign(stored.items().compact());
  }

  [[nodiscard]] StreamView view() const { return {head, {items_, 0, count_}}; }
  void Insert(size_t index, StreamId id, std::string_view value) {
    std::string item;
    std::string compact;
    StreamItem{0, id, value}.Encode(item);
    AppendSized(compact, item);
    items_.insert(index == count_ ? items_.size() : CompactOffset(items_, index), compact);
    ++count_;
  }
  void Erase(ItemRange range) {
    const size_t offset = CompactOffset(items_, range.first);
    items_.erase(offset, CompactOffset(std::string_view(items_).substr(offset), range.count));
    count_ -= range.count;
  }
  void WriteBack() {
    std::string prefix = head.Encode();
    AppendVarint(prefix, count_);
    items_.insert(0, prefix);
    edit_.WriteBack(Encoding::kPlain);
  }

  StreamHead head;

 private:
  CollectionEdit& edit_;
  std::string& items_;
  size_t count_ = 0;
};

/// A large stream that an op is modifying, with the interface of SmallStreamEdit.
struct LargeStreamEdit {
  LargeStream& large;
  std::string& scratch;
  StreamHead& head = large.head();

  [[nodiscard]] StreamView view() const { return StreamView(large); }
  void Insert(size_t index, StreamId id, std::string_view value) const {
    large.Insert(index, id, value, scratch);
  }
  void Erase(ItemRange range) const { large.tree().Erase(range.first, range.count); }
};

template <typename Edit>
void PutStreamElement(Edit& stream, StreamId id, std::string_view value) {
  StreamHead& head = stream.head;
  if (id > head.last) [[likely]] {
    stream.Insert(stream.view().size(), id, value);
    head.last = id;
    if (head.added < INT64_MAX) ++head.added;
  } else if (id == kZeroStreamId) {
    // The stream's metadata may come from an imported file, so make it consistent with the entries.
    head = StreamHead::Of(value);
    head.last = std::max(head.last, stream.view().NewestId());
    head.max_deleted = std::min(head.max_deleted, head.last);
    head.added = std::clamp<uint64_t>(head.added, stream.view().size(), INT64_MAX);
  } else {
    const ItemRange old = stream.view().Between(id, id);
    stream.Erase(old);
    stream.Insert(old.first, id, value);
  }
}

template <typename Edit>
void ApplyToStream(const Op& op, Edit& stream) {
  for (ElementReader elements(op.payload); elements.more();) {
    const StreamId id = StreamId::Of(elements.Next());
    if (op.kind == OpKind::kStreamPut) {
      PutStreamElement(stream, id, elements.Next());
    } else if (op.kind == OpKind::kStreamTrim) {
      stream.Erase({0, stream.view().CountThrough(id)});
    } else if (const ItemRange found = stream.view().Between(id, id); found.count > 0) {
      stream.Erase(found);
      stream.head.max_deleted = std::max(stream.head.max_deleted, id);
    }
  }
}

void PutManyEntries(const Op& op, LargeStreamEdit& stream) {
  ForEachRun(ElementReader(op.payload), /*has_values=*/true, [&stream](ElementRun run) {
    for (; !(run = run.subspan(stream.large.Append(run))).empty(); run = run.subspan(1))
      PutStreamElement(stream, StreamId::Of(run[0].name), run[0].value);
  });
}

void PutManyIntoGroups(const Op& op, StreamGroups& groups) {
  StreamGroups::Bulk bulk(groups);
  for (ElementReader elements(op.payload); elements.more();) {
    const std::string_view name = elements.Next();
    bulk.Put(GroupElement::Of(name, elements.Next()));
  }
  bulk.Finish();
}

void MakeStreamLarge(CollectionEdit& edit) {
  const StreamView small(edit.entry());
  auto large = std::make_unique<LargeStream>();
  large->head() = small.head();
  small.items().ForEach(small.items().all(), false, [&](std::string_view bytes) {
    const StreamItem item = StreamItem::Of(bytes);
    large->Insert(large->tree().size(), item.id, item.rest, edit.context().scratch);
  });
  edit.BecomeLarge(std::move(large));
}

void ApplyToGroups(const Op& op, CollectionEdit& edit) {
  const bool puts = op.kind == OpKind::kGroupPut;
  if (!edit.is_large() && !puts) return;
  if (!edit.is_large()) MakeStreamLarge(edit);
  StreamGroups& groups = LargeStream::Of(*edit.entry()).groups();
  if (puts && op.count >= kBulkElementsMin) return PutManyIntoGroups(op, groups);
  for (ElementReader elements(op.payload); elements.more();) {
    const std::string_view name = elements.Next();
    if (puts) {
      groups.Put(GroupElement::Of(name, elements.Next()));
    } else if (const GroupElement named = GroupElement::Named(name);
               named.kind != GroupElement::Kind::kGroup) {
      groups.Remove(named);
    } else {
      if (edit.discarded() == nullptr) edit.discarded() = std::make_unique<LargeStream>();
      groups.MoveGroup(named.group, static_cast<LargeStream&>(*edit.discarded()).groups());
    }
  }
}

/// The mean memory of the elements of a kGroupPut op, besides their encoded size.
size_t GroupOverheadOf(const Op& op) {
  size_t bytes = 0;
  for (ElementReader elements(op.payload); elements.more(); (void)elements.Next()) {
    const bool is_group = GroupElement::Named(elements.Next()).kind == GroupElement::Kind::kGroup;
    bytes += is_group ? StreamGroups::kGroupBytesMax : StreamGroups::kMemberBytesMax;
  }
  return bytes / op.count + 1;
}

class StreamType final : public CollectionType {
 public:
  [[nodiscard]] std::string_view name() const override { return "stream"; }
  [[nodiscard]] bool has_values() const override { return true; }
  [[nodiscard]] std::string_view EncodingName(const Entry& /*entry*/) const override {
    return "stream";
  }
  [[nodiscard]] const NamedType* named() const override { return nullptr; }

  [[nodiscard]] size_t Size(const Entry& entry, TimeMs /*now*/) const override {
    const StreamView stream(&entry);
    return stream.size() + 1 + stream.groups().size();
  }
  void ForEach(const Entry& entry, TimeMs /*now*/, VisitElement visit) const override {
    const StreamView stream(&entry);
    ByteBuffer value;
    stream.items().ForEach(stream.items().all(), false, [&](std::string_view item) {
      stream.EntryOf(item).Visit(value, visit);
    });
    VisitHead(stream.head(), visit);
    std::string scratch;
    stream.groups().While({}, [&](const GroupElement& each) {
      VisitGroupElement(each, scratch, visit);
      return true;
    });
  }

  [[nodiscard]] OpKind PutKind(std::string_view name) const override {
    return GroupElement::IsName(name) ? OpKind::kGroupPut : OpKind::kStreamPut;
  }
  [[nodiscard]] bool Apply(const Op& op, CollectionEdit& edit) const override {
    if (IsGroupOp(op.kind)) {
      ApplyToGroups(op, edit);
      return true;
    }
    if (!edit.is_large() && op.kind == OpKind::kStreamPut &&
        StreamView(edit.entry()).size_bytes() + op.payload.size() > kSmallStreamBytesMax)
      MakeStreamLarge(edit);
    if (edit.is_large()) {
      LargeStreamEdit large{LargeStream::Of(*edit.entry()), edit.context().scratch};
      if (op.kind == OpKind::kStreamPut && op.count >= kBulkElementsMin)
        PutManyEntries(op, large);
      else
        ApplyToStream(op, large);
    } else {
      SmallStreamEdit small(edit);
      ApplyToStream(op, small);
      small.WriteBack();
    }
    return true;
  }

  [[nodiscard]] MemoryNeed MemoryFor(const Op& op, const Entry* /*entry*/, const Planned& before,
                                     const CompactLimits& /*limits*/) const override {
    if (op.kind == OpKind::kGroupPut)
      return {.known_bytes = 0,
              .element_bytes = GroupOverheadOf(op),
              .widened_bytes = 0,
              .may_outgrow = true};
    // A stream's metadata and count take six varints, and each id may grow when encoded as varints.
    return {.known_bytes = 0,
            .element_bytes = ItemCollection::OverheadOf(op),
            .widened_bytes = (6 + size_t{op.count}) * kVarintBytesMax,
            .may_outgrow = before.bytes + op.payload.size() > kSmallStreamBytesMax};
  }

  [[nodiscard]] bool IsWellFormed(Encoding encoding, std::string_view value) const override {
    ByteReader bytes(value);
    const StreamHead head = StreamHead::Read(bytes);
    StreamId newest;
    for (uint64_t left = bytes.Varint(); left > 0; --left) {
      const StreamItem item = StreamItem::Of(bytes.Sized());
      if (item.shape != 0 || item.id <= newest ||
          !IsStreamElement(item.id.name().view(), item.rest))
        return false;
      newest = item.id;
    }
    return encoding == Encoding::kPlain && bytes.ok() && bytes.left() == 0 && newest <= head.last;
  }
  [[nodiscard]] std::unique_ptr<Collection> NewCollection(uint64_t /*hash_seed*/) const override {
    return std::make_unique<LargeStream>();
  }
};

constexpr StreamType kTheStreamType{};

}  // namespace

constinit const CollectionType& kStreamType = kTheStreamType;

}  // namespace cloakroom
