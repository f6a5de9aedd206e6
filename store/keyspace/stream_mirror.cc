#include "store/keyspace/stream_mirror.h"

#include <algorithm>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "store/collections/stream_value.h"
#include "store/collections/value_types.h"
#include "store/keyspace/copy_sink.h"

namespace cloakroom {

/// The state of one call of SendPiece.
struct StreamMirror::Piece {
  const uint32_t db;
  const Entry& entry;
  CopySink& sink;
  const size_t bytes_max;
  const StreamView stream{&entry};
  size_t bytes = 0;

  [[nodiscard]] bool has_space() const { return bytes < bytes_max; }
  void operator()(const Element& element) {
    sink.AddElement(element);
    bytes += element.name.size() + element.value.size();
  }
};

void StreamMirror::WillApply(const Op& op, const Entry& entry) {
  if (IsGroupOp(op.kind)) return RecordGroups(op, entry);
  const StreamId last = StreamView(&entry).head().last;
  for (ElementReader elements(op.payload); elements.more() && !empty();) {
    const StreamId id = StreamId::Of(elements.Next());
    if (op.kind == OpKind::kStreamTrim) {
      trimmed_ = std::max(trimmed_, std::min(id, sent_));
    } else if (op.kind == OpKind::kStreamRemove) {
      if (id <= sent_) removed_.push_back(id);
    } else {
      // If ids go back, as XSETID allows, the whole stream is sent again.
      const std::string_view value = elements.Next();
      if (id == kZeroStreamId ? StreamHead::Of(value).last < last : id <= last) *this = {};
    }
  }
}

void StreamMirror::RecordGroups(const Op& op, const Entry& entry) {
  constexpr size_t kChangesSlack = 64 << 10;
  if (sent_name_.empty()) return;
  const StreamView stream(&entry);
  const auto sent = GroupElement::Named(sent_name_).order();
  for (ElementReader elements(op.payload); elements.more();) {
    const std::string_view name = elements.Next();
    const GroupElement named = GroupElement::Named(name);
    const bool puts = op.kind == OpKind::kGroupPut;
    if (puts) (void)elements.Next();
    if (named.order() > sent) continue;
    if (puts && named.kind != GroupElement::Kind::kGroup)
      changed_.try_emplace(std::string(name), Change::kPut);
    else if (puts && stream.groups().Find(named.group) != nullptr)
      moved_.emplace(named.group);
    else
      changed_.insert_or_assign(std::string(name), Change::kReplace);
  }
  // Starting over is cheaper than sending more changes than there are elements.
  if (changed_.size() > stream.size() + stream.groups().size() + kChangesSlack) *this = {};
}

bool StreamMirror::SendPiece(uint32_t db, const Entry& entry, size_t bytes_max, TimeMs deadline,
                             CopySink& sink) {
  Piece piece{db, entry, sink, bytes_max};
  const bool is_complete =
      SendEntries(piece) && SendChanges(piece) && SendGroups(piece) && SendRemovals(piece);
  sink.BeginElements(db, entry);
  if (is_complete) VisitHead(piece.stream.head(), piece);
  sink.EndElements(deadline);
  if (!is_complete) return false;
  for (const std::string& name : std::exchange(moved_, {}))
    if (const std::optional<GroupElement> group = piece.stream.groups().Current({.group = name}))
      sink.MoveGroup(db, entry.key(), *group);
  return true;
}

bool StreamMirror::SendEntries(Piece& piece) {
  constexpr std::string_view kStandIn("\1\0\0", 3);  // one field with an empty name and value
  const StreamView& stream = piece.stream;
  StreamId end = stream.head().last;
  if (sent_ >= end) return true;
  std::map<StreamId, StreamFields> entries;  // a stand-in has no names
  size_t bytes = 0;
  const auto take = [&](StreamId id, const StreamFields& fields) {
    if (entries.try_emplace(id, fields).second)
      bytes += sizeof id + fields.names.size() + fields.values.size();
    if (bytes >= piece.bytes_max) end = id;
    return id < end;
  };
  stream.items().While(stream.After(sent_), false, [&](std::string_view item) {
    const StreamEntry each = stream.EntryOf(item);
    return take(each.id, each.fields);
  });
  for (const auto& [name, group] : stream.groups().all()) {
    bytes = 0;
    group.WhilePending(sent_.Next(), nullptr, [&](const PendingEntry& each) {
      return each.id <= end && take(each.id, {});
    });
  }
  piece.sink.BeginElements(piece.db, piece.entry);
  ByteBuffer scratch;
  for (const auto& [id, fields] : entries) {
    if (id > end) break;
    sent_ = id;
    if (!fields.names.empty()) {
      StreamEntry{id, fields}.Visit(scratch, piece);
      continue;
    }
    piece({id.name().view(), kStandIn});
    if (stream.CountThrough(id) == 0)
      trimmed_ = id;
    else
      removed_.push_back(id);
  }
  piece.sink.EndElements(kNoDeadline);
  return end == stream.head().last;
}

void StreamMirror::Add(Piece& piece, const GroupElement& element) {
  VisitGroupElement(element, piece);
  if (element.kind == GroupElement::Kind::kGroup) moved_.emplace(element.group);
}

// The changes are sent in order, so the copy has an element's group and consumer when it arrives.
bool StreamMirror::SendChanges(Piece& piece) {
  const StreamGroups& groups = piece.stream.groups();
  for (; !changed_.empty() && piece.has_space(); changed_.erase(changed_.begin())) {
    const auto& [name, change] = *changed_.begin();
    const GroupElement named = GroupElement::Named(name);
    piece.bytes += name.size();
    if (named.kind != GroupElement::Kind::kGroup && groups.Find(named.group) == nullptr) continue;
    const std::optional<GroupElement> current = groups.Current(named);
    if (change == Change::kReplace || !current)
      piece.sink.RemoveElement(piece.db, piece.entry, name);
    if (!current) continue;
    piece.sink.BeginElements(piece.db, piece.entry);
    Add(piece, *current);
    piece.sink.EndElements(kNoDeadline);
  }
  return changed_.empty();
}

bool StreamMirror::SendGroups(Piece& piece) {
  std::optional<GroupElement> last;
  piece.sink.BeginElements(piece.db, piece.entry);
  const bool is_complete = piece.stream.groups().While(sent_name_, [&](const GroupElement& each) {
    Add(piece, last.emplace(each));
    return piece.has_space();
  });
  piece.sink.EndElements(kNoDeadline);
  if (last) sent_name_ = NameOf(*last);
  return is_complete;
}

bool StreamMirror::SendRemovals(const Piece& piece) {
  const size_t removals = std::min(removed_.size(), piece.bytes_max / sizeof(StreamId));
  piece.sink.CutStream(piece.db, piece.entry.key(), std::exchange(trimmed_, {}),
                       std::span(removed_).last(removals));
  removed_.resize(removed_.size() - removals);
  return removed_.empty();
}

}  // namespace cloakroom
