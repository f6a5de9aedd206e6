#include "store/collections/stream_value.h"

#include <algorithm>
#include <utility>

#include "store/base/hash.h"

namespace cloakroom {
namespace {

// Limits on the field name lists that a stream's entries share. Beyond them, an entry stores its
// own.
constexpr size_t kStreamShapesMax = 64;
constexpr size_t kStreamShapeBytesMax = 4 << 10;

/// Emits a stream's entries, and then the head and the groups that it had when the capture began.
class StreamCapture final : public Collection::Capture {
 public:
  StreamCapture(std::unique_ptr<Capture> entries, LargeStream& of, Collection::TakeElement take)
      : entries_(std::move(entries)),
        of_(of),
        head_(of.head()),
        groups_(of.groups().Snapshot()),
        groups_bytes_(of.groups().memory_bytes()),
        take_(std::move(take)) {}

  bool Step(size_t& budget) override {
    const std::string after = std::exchange(emitted_, {});
    if (after.empty()) {
      if (!entries_->Step(budget)) return false;
      VisitHead(head_, take_);
    }
    std::string scratch;
    return groups_.While(after, [&](const GroupElement& each) {
      VisitGroupElement(each, scratch, take_);
      budget -= std::min<size_t>(budget, 1);
      if (budget == 0) emitted_ = NameOf(each);
      return budget > 0;
    });
  }
  [[nodiscard]] size_t memory_bytes() const override {
    return entries_->memory_bytes() + std::min(groups_bytes_, of_.groups().unshared_bytes());
  }

 private:
  const std::unique_ptr<Capture> entries_;
  const LargeStream& of_;
  const StreamHead head_;
  const StreamGroups groups_;
  const size_t groups_bytes_;
  const Collection::TakeElement take_;
  std::string emitted_;  // the name of the last element of a group; empty before the first
};

}  // namespace

void StreamItem::Encode(std::string& item) const {
  char prefix[1 + 2 * kVarintBytesMax] = {static_cast<char>(shape)};
  const char* const end = PutVarint(PutVarint(prefix + 1, id.ms), id.sequence);
  item.clear();
  item.append(prefix, static_cast<size_t>(end - prefix)).append(rest);
}

void StreamItem::AppendTo(ByteBuffer& compact) const {
  const size_t size = 1 + VarintBytes(id.ms) + VarintBytes(id.sequence) + rest.size();
  char* const at = PutVarint(compact.Tail(kVarintBytesMax + size), size);
  *at = static_cast<char>(shape);
  compact.Wrote(PutBytes(PutVarint(PutVarint(at + 1, id.ms), id.sequence), rest));
}

void StreamEntry::Visit(ByteBuffer& scratch, VisitElement visit) const {
  scratch.Clear();
  scratch.Wrote(fields.Put(scratch.Tail(fields.size_bytes())));
  visit({id.name().view(), scratch.view()});
}

void VisitHead(const StreamHead& head, VisitElement visit) {
  visit({kZeroStreamId.name().view(), head.Encode()});
}

void LargeStream::Insert(size_t index, StreamId id, std::string_view value, std::string& scratch) {
  const StreamFields fields = StreamFields::Of(value);
  const uint8_t shape = ShapeFor(fields.names);
  StreamItem{shape, id, shape == 0 ? value : fields.values}.Encode(scratch);
  tree().Insert(index, scratch);
}

size_t LargeStream::Append(ElementRun elements) {
  ByteBuffer compact;
  // An entry counts as a use of its shape only once it is in the tree. Until then the shape is
  // pinned by an extra use, or ShapeFor could give it to other names.
  std::string pinned;
  uint8_t shape = 0;
  size_t count = 0;
  for (const Element& each : elements) {
    if (GroupElement::IsName(each.name) || StreamId::Of(each.name) <= head_.last) break;
    head_.last = StreamId::Of(each.name);
    const StreamFields fields = StreamFields::Of(each.value);
    if (shape == 0 || NamesOf(shape) != fields.names) {
      shape = ShapeFor(fields.names);
      if (shape != 0) {
        ++shapes_[shape - 1U].uses;
        pinned += static_cast<char>(shape);
      }
    }
    StreamItem{shape, head_.last, shape == 0 ? each.value : fields.values}.AppendTo(compact);
    ++count;
  }
  tree().Append(compact.view());
  for (const char each : pinned) --shapes_[static_cast<uint8_t>(each) - 1U].uses;
  head_.added = std::min<uint64_t>(head_.added + count, INT64_MAX);
  return count;
}

/// Finds or creates the shape with these field names. Returns 0 if there is no room for it.
uint8_t LargeStream::ShapeFor(std::string_view names) {
  const uint64_t hash = HashBytes(names, 0);
  auto shape = std::ranges::find_if(
      shapes_, [&](const Shape& each) { return each.hash == hash && each.names == names; });
  if (shape == shapes_.end()) {
    if (names.size() > kStreamShapeBytesMax) return 0;
    // Reuse an unused shape only if no snapshot is running, which may need it for removed entries.
    if (!captured()) shape = std::ranges::find(shapes_, size_t{0}, &Shape::uses);
    if (shape == shapes_.end()) {
      if (shapes_.size() == kStreamShapesMax) return 0;
      shape = shapes_.insert(shape, Shape());
    }
    name_bytes_ += names.size() - shape->names.size();
    std::string(names).swap(shape->names);
    shape->hash = hash;
  }
  return static_cast<uint8_t>(shape - shapes_.begin() + 1);
}

Table::Memory LargeStream::memory() const {
  Table::Memory memory = ItemCollection::memory();
  memory.index_bytes +=
      sizeof *this - sizeof(ItemCollection) + shapes_.capacity() * sizeof(Shape) + name_bytes_;
  memory.block_bytes += groups_.memory_bytes();
  memory.large_bytes += groups_.memory_bytes();
  return memory;
}

size_t LargeStream::CountBlockBytes() const {
  return ItemCollection::CountBlockBytes() + groups_.CountBytes();
}

bool LargeStream::Drain(size_t budget) {
  const size_t before = groups_.size();
  groups_.Drain(budget);
  return ItemCollection::Drain(budget - (before - groups_.size())) && groups_.size() == 0;
}

std::unique_ptr<Collection> LargeStream::Copy() const {
  auto copy = std::make_unique<LargeStream>();
  copy->head_ = head_;
  copy->name_bytes_ = name_bytes_;
  copy->shapes_ = shapes_;
  copy->tree().CopyFrom(tree());
  copy->groups_ = groups_.Copy();
  return copy;
}

bool LargeStream::Load(ElementRun elements) {
  const auto is_of_group = [](const Element& each) { return GroupElement::IsName(each.name); };
  for (const Element& each : elements) {
    GroupElement read;
    if (is_of_group(each) ? !read.ReadName(each.name) || !read.ReadValue(each.value)
                          : !IsStreamElement(each.name, each.value))
      return false;
  }
  while (!(elements = elements.subspan(Append(elements))).empty()) {
    if (is_of_group(elements[0])) {
      const ElementRun run(elements.begin(), std::ranges::find_if_not(elements, is_of_group));
      const size_t before = groups_.size();
      StreamGroups::Bulk bulk(groups_);
      for (const Element& each : run) bulk.Put(GroupElement::Of(each.name, each.value));
      bulk.Finish();
      if (groups_.size() != before + run.size()) return false;
      elements = elements.subspan(run.size());
    } else {
      if (StreamId::Of(elements[0].name) != kZeroStreamId) return false;
      const StreamId newest = std::exchange(head_, StreamHead::Of(elements[0].value)).last;
      if (head_.last < newest) return false;
      elements = elements.subspan(1);
    }
  }
  return true;
}

std::unique_ptr<Collection::Capture> LargeStream::BeginCapture(TimeMs time, TakeElement take) {
  return std::make_unique<StreamCapture>(ItemCollection::BeginCapture(time, take), *this, take);
}

void LargeStream::VisitItem(std::string_view item, ByteBuffer& scratch, VisitElement visit) const {
  StreamView(*this).EntryOf(item).Visit(scratch, visit);
}

double LargeStream::KeyOf(std::string_view item) const { return StreamItem::Of(item).id.SortKey(); }

void LargeStream::Added(std::string_view item, ItemTree::LeafId /*leaf*/) {
  if (const auto shape = static_cast<uint8_t>(item[0])) ++shapes_[shape - 1U].uses;
}

void LargeStream::Removed(std::string_view item, ItemTree::LeafId /*leaf*/) {
  if (const auto shape = static_cast<uint8_t>(item[0])) --shapes_[shape - 1U].uses;
}

StreamView::StreamView(const Entry* entry) {
  if (entry == nullptr) return;
  if (entry->encoding() == Encoding::kTable) {
    *this = StreamView(LargeStream::Of(*entry));
    return;
  }
  ByteReader bytes(entry->value());
  head_ = StreamHead::Read(bytes);
  const size_t count = bytes.Varint();
  items_ = ItemView(ItemRun{bytes.Bytes(bytes.left()), 0, count});
}

const StreamGroups& StreamView::groups() const {
  static const StreamGroups kNoGroups;
  return large_ != nullptr ? large_->groups() : kNoGroups;
}

size_t StreamView::CountThrough(StreamId id) const {
  if (id >= head_.last) return size();
  return items_.CountBefore(id.SortKey(),
                            [id](std::string_view item) { return StreamItem::Of(item).id <= id; });
}

ItemRange StreamView::Between(StreamId first, StreamId last) const {
  const size_t before = first == kZeroStreamId ? 0 : CountThrough(first.Previous());
  return {before, first > last ? 0 : CountThrough(last) - before};
}

}  // namespace cloakroom
