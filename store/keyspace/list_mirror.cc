#include "store/keyspace/list_mirror.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "store/collections/item_sequence.h"
#include "store/keyspace/copy_sink.h"

namespace cloakroom {

void ListMirror::WillApply(const Op& op, const Entry& list) {
  if (empty()) return;
  const auto [first, removed] = RangeOf(op, ItemView(&list).size());
  const size_t last = first + removed;
  if (first >= end_) return;
  if (first <= begin_) {
    const size_t kept = std::min(std::max(last, begin_), end_);
    stale_front_ += kept - begin_;
    begin_ = kept - removed + op.count;
    end_ = end_ - removed + op.count;
  } else if (last >= end_) {
    has_stale_back_ = true;
    end_ = first;
  } else {
    RecordInside(first, removed, op.payload, list);
    end_ = end_ - removed + op.count;
  }
  // Resending the whole list may be cheaper than sending its changes.
  if (empty() || splice_bytes_ > CollectionOf(list)->memory().block_bytes) *this = {};
}

void ListMirror::RecordInside(size_t index, size_t removed, std::string_view elements,
                              const Entry& list) {
  Splice splice{stale_front_ + index - begin_, removed, std::string(elements)};
  if (removed == 0) {
    splice.removed = 1;
    AppendSized(splice.elements, ItemView(&list).At(index));
  }
  splice_bytes_ += sizeof splice + splice.elements.size();
  splices_.push_back(std::move(splice));
}

bool ListMirror::SendPiece(uint32_t db, const Entry& list, size_t bytes_max, TimeMs deadline,
                           CopySink& sink) {
  size_t bytes = 0;
  std::vector<std::string_view> elements;
  for (; !splices_.empty(); splices_.pop_front(), elements.clear()) {
    if (bytes >= bytes_max) return false;
    const Splice& splice = splices_.front();
    for (ElementReader reader(splice.elements); reader.more();) elements.push_back(reader.Next());
    sink.SpliceList(db, list.key(), splice.index, splice.removed, elements);
    bytes += sizeof splice + splice.elements.size();
    splice_bytes_ -= sizeof splice + splice.elements.size();
  }
  if (stale_front_ > 0 || has_stale_back_)
    sink.TrimList(db, list.key(), stale_front_, end_ - begin_);
  stale_front_ = 0;
  has_stale_back_ = false;

  const ItemView items(&list);
  items.While({0, begin_}, true, [&](std::string_view element) {
    elements.push_back(element);
    bytes += element.size() + 1;
    return bytes < bytes_max;
  });
  std::reverse(elements.begin(), elements.end());
  if (!elements.empty()) sink.SpliceList(db, list.key(), 0, 0, elements);
  begin_ -= elements.size();

  sink.BeginElements(db, list);
  items.While({end_, items.size() - end_}, false, [&](std::string_view element) {
    sink.AddElement({element});
    ++end_;
    bytes += element.size() + 1;
    return bytes < bytes_max;
  });
  sink.EndElements(deadline);
  return begin_ == 0 && end_ == items.size();
}

}  // namespace cloakroom
