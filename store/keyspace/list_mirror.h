#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "store/keyspace/value_mirror.h"

namespace cloakroom {

/// Tracks how much of a large list a live copy has received. List elements have no names, so
/// their changes cannot be listed like those of other collections. The mirror instead tracks
/// the copied range:
///
///   the list           | to send |   copied   | to send |
///   the copy     | stale         |   copied   | stale |
///
/// A push or pop only moves these boundaries. A busy queue therefore costs no memory here, and
/// elements that are pushed and popped between two pieces are never sent. Changes inside the
/// copied range are buffered until they are sent.
class ListMirror final : public ValueMirror {
 public:
  void WillApply(const Op& op, const Entry& list) override;
  [[nodiscard]] bool empty() const override { return begin_ == end_; }
  bool SendPiece(uint32_t db, const Entry& list, size_t bytes_max, TimeMs deadline,
                 CopySink& sink) override;

 private:
  /// A change within the copied part. It replaces at least one element.
  struct Splice {
    size_t index;  // in the copy
    size_t removed;
    std::string elements;  // as in the payload of an op
  };

  void RecordInside(size_t index, size_t removed, std::string_view elements, const Entry& list);

  size_t begin_ = 0;  // the copied part, in the list
  size_t end_ = 0;
  size_t stale_front_ = 0;  // how many elements the copy has before it
  bool has_stale_back_ = false;
  std::deque<Splice> splices_;
  size_t splice_bytes_ = 0;
};

}  // namespace cloakroom
