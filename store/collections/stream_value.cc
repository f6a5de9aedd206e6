#include "store/collections/stream_value.h"

#include <algorithm>
#include <utility>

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
    return groups_.While(after, [&](const GroupElement& each) {
      VisitGroupElement(each, take_);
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

void StreamEntry::Visit(VisitElement visit) const {
  std::string value;
  fields.AppendTo(value);
  visit({id.name().view(), value});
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

/// Finds or creates the shape with these field names. Returns 0 if there is no room for it.
uint8_t LargeStream::ShapeFor(std::string_view names) {
  auto shape =
      std::ranges::find_if(shapes_, [names](const Shape& each) { return each.names == names; });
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

bool LargeStream::Load(const Element& element) {
  if (GroupElement::IsName(element.name)) {
    GroupElement loaded;
    const size_t before = groups_.size();
    if (loaded.ReadName(element.name) && loaded.ReadValue(element.value)) groups_.Put(loaded);
    return groups_.size() > before;
  }
  if (!IsStreamElement(element.name, element.value)) return false;
  const StreamId id = StreamId::Of(element.name);
  if (id == kZeroStreamId) {
    const StreamId newest = head_.last;
    head_ = StreamHead::Of(element.value);
    return head_.last >= newest;
  }
  if (id <= head_.last) return false;
  head_.last = id;
  std::string scratch;
  Insert(tree().size(), id, element.value, scratch);
  return true;
}

std::unique_ptr<Collection::Capture> LargeStream::BeginCapture(TimeMs time, TakeElement take) {
  return std::make_unique<StreamCapture>(ItemCollection::BeginCapture(time, take), *this, take);
}

void LargeStream::VisitItem(std::string_view item, VisitElement visit) const {
  StreamView(*this).EntryOf(item).Visit(visit);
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

StreamEntry StreamView::EntryOf(std::string_view item) const {
  const auto [shape, id, rest] = StreamItem::Of(item);
  return {id, shape == 0 ? StreamFields::Of(rest) : StreamFields{large_->NamesOf(shape), rest}};
}

}  // namespace cloakroom
