#include "store/keyspace/stream_mirror.h"

#include <algorithm>
#include <span>
#include <utility>

#include "store/collections/stream_value.h"
#include "store/keyspace/copy_sink.h"

namespace cloakroom {

void StreamMirror::WillApply(const Op& op, const Entry& entry) {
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

bool StreamMirror::SendPiece(uint32_t db, const Entry& entry, size_t bytes_max, TimeMs deadline,
                             CopySink& sink) {
  const size_t removals = std::min(removed_.size(), bytes_max / sizeof(StreamId));
  sink.CutStream(db, entry.key(), std::exchange(trimmed_, {}), std::span(removed_).last(removals));
  removed_.resize(removed_.size() - removals);
  if (!removed_.empty()) return false;

  const StreamView stream(&entry);
  size_t bytes = 0;
  const auto add = [&](const Element& each) {
    sink.AddElement(each);
    bytes += each.name.size() + each.value.size();
  };
  sink.BeginElements(db, entry);
  stream.items().While(stream.After(sent_), false, [&](std::string_view item) {
    const StreamEntry each = stream.EntryOf(item);
    each.Visit(add);
    sent_ = each.id;
    return bytes < bytes_max;
  });
  const bool is_complete = sent_ >= stream.NewestId();
  if (is_complete) VisitHead(stream.head(), add);
  sink.EndElements(deadline);
  return is_complete;
}

}  // namespace cloakroom
