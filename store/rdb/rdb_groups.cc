#include "store/rdb/rdb_groups.h"

#include <algorithm>
#include <utility>

#include "store/rdb/rdb_encode.h"

namespace cloakroom {
namespace {

constexpr int64_t kHasOwner = -1;  // replaces the deliveries of an entry that has been returned
constexpr size_t kIdsPerPiece = 4096;

StreamId ReadRawId(RdbCursor& cursor) {
  const std::string_view name = cursor.Bytes(sizeof(StreamId::Name));
  return cursor.ok() ? StreamId::Of(name) : kZeroStreamId;
}

}  // namespace

RdbGroupReader::RdbGroupReader(RdbLayout layout, uint64_t groups)
    : layout_(layout), groups_left_(groups) {}

std::optional<GroupElement> RdbGroupReader::Next(RdbCursor& cursor) {
  const uint64_t start = cursor.offset();
  const std::optional<GroupElement> element = Unit(cursor);
  if (!cursor.ok()) return std::nullopt;
  // Pass the lists that have ended.
  if (stage_ == Stage::kPending && ids_left_ == 0) stage_ = Stage::kConsumers;
  if (stage_ == Stage::kOwned && ids_left_ == 0) stage_ = Stage::kConsumer;
  if (stage_ == Stage::kConsumer && consumers_left_ == 0) {
    stage_ = std::exchange(has_released_, false) ? Stage::kReleased : Stage::kGroup;
    if (stage_ == Stage::kGroup && owned_ != pending_.size())
      cursor.Fail(start, "a consumer for each pending entry");
  }
  return element;
}

std::optional<GroupElement> RdbGroupReader::Unit(RdbCursor& cursor) {
  switch (stage_) {
    case Stage::kGroup:
      return Group(cursor);
    case Stage::kPending:
      PendingUnit(cursor);
      break;
    case Stage::kConsumers:
      consumers_left_ = cursor.Length();
      if (cursor.ok()) stage_ = Stage::kConsumer;
      break;
    case Stage::kConsumer:
      return Consumer(cursor);
    case Stage::kOwned:
      return Owned(cursor);
    case Stage::kReleased:
      return Released(cursor);
  }
  return std::nullopt;
}

std::optional<GroupElement> RdbGroupReader::Group(RdbCursor& cursor) {
  group_ = cursor.String(decoded_);
  const StreamId last{cursor.Length(), cursor.Length()};
  const int64_t read =
      layout_ == RdbLayout::kStream1 ? GroupElement::kNone : static_cast<int64_t>(cursor.Length());
  ids_left_ = cursor.Length();
  if (!cursor.ok()) return std::nullopt;
  --groups_left_;
  stage_ = Stage::kPending;
  has_released_ = layout_ >= RdbLayout::kStream5;
  pending_.clear();
  owned_ = 0;
  return GroupElement{.group = group_, .id = last, .count = std::max(read, GroupElement::kNone)};
}

void RdbGroupReader::PendingUnit(RdbCursor& cursor) {
  const uint64_t start = cursor.offset();
  const Pending read{ReadRawId(cursor), cursor.Int<int64_t>(),
                     static_cast<int64_t>(std::min<uint64_t>(cursor.Length(), INT64_MAX))};
  if (!cursor.ok()) return;
  if (!pending_.empty() && read.id <= pending_.back().id)
    return cursor.Fail(start, "ascending ids of pending entries");
  pending_.push_back(read);
  --ids_left_;
}

std::optional<GroupElement> RdbGroupReader::Consumer(RdbCursor& cursor) {
  consumer_ = cursor.String(decoded_);
  const auto seen = cursor.Int<int64_t>();
  const int64_t active = layout_ >= RdbLayout::kStream3 ? cursor.Int<int64_t>() : seen;
  ids_left_ = cursor.Length();
  if (!cursor.ok()) return std::nullopt;
  --consumers_left_;
  stage_ = Stage::kOwned;
  return GroupElement{GroupElement::Kind::kConsumer, group_, consumer_, {}, 0, seen, active};
}

/// Released entries have no owner and the time 0. Here a consumer with an empty name owns them.
std::optional<GroupElement> RdbGroupReader::Released(RdbCursor& cursor) {
  ids_left_ = cursor.Length();
  if (!cursor.ok()) return std::nullopt;
  stage_ = Stage::kOwned;
  consumer_.clear();
  if (ids_left_ == 0) return std::nullopt;
  return GroupElement{GroupElement::Kind::kConsumer, group_};
}

std::optional<GroupElement> RdbGroupReader::Owned(RdbCursor& cursor) {
  const uint64_t start = cursor.offset();
  const StreamId id = ReadRawId(cursor);
  if (!cursor.ok()) return std::nullopt;
  const auto found = std::ranges::lower_bound(pending_, id, {}, &Pending::id);
  if (found == pending_.end() || found->id != id || found->deliveries == kHasOwner) {
    cursor.Fail(start, "the id of a pending entry that has no other consumer");
    return std::nullopt;
  }
  --ids_left_;
  ++owned_;
  const int64_t deliveries = std::exchange(found->deliveries, kHasOwner);
  return GroupElement{GroupElement::Kind::kPending, group_, consumer_, id, deliveries, found->time};
}

RdbGroupWriter::RdbGroupWriter(const StreamGroups& groups, TimeMs wall_offset_ms)
    : wall_offset_ms_(wall_offset_ms) {
  for (const auto& [name, group] : groups.all())
    sizes_.push_back({group.consumers().size(), group.pending().size()});
}

void RdbGroupWriter::Append(std::string& out, GroupElement element) {
  element.ShiftTimes(wall_offset_ms_);
  if (element.kind == GroupElement::Kind::kGroup) {
    const Sizes& sizes = sizes_[begun_++];
    left_ = 1 + sizes.consumers + sizes.pending;
    AppendRdbString(out, element.group);
    for (const uint64_t number : {element.id.ms, element.id.sequence,
                                  static_cast<uint64_t>(element.count), uint64_t{sizes.pending}})
      AppendRdbLength(out, number);
  } else if (element.kind == GroupElement::Kind::kConsumer) {
    consumers_[std::string(element.consumer)].seen = element.time;
  } else {
    out += element.id.name().view();
    AppendInt(out, element.time);
    AppendRdbLength(out, static_cast<uint64_t>(element.count));
    Consumer& owner = consumers_.find(element.consumer)->second;
    if (owner.pending++ % kIdsPerPiece == 0) owner.ids.emplace_back();
    owner.ids.back() += element.id.name().view();
  }
  if (--left_ > 0) return;
  AppendRdbLength(out, consumers_.size());
  for (auto& [name, consumer] : std::exchange(consumers_, {})) {
    std::string& head = pieces_.emplace_back();
    AppendRdbString(head, name);
    AppendInt(head, consumer.seen);
    AppendRdbLength(head, consumer.pending);
    for (std::string& ids : consumer.ids) pieces_.push_back(std::move(ids));
  }
}

}  // namespace cloakroom
