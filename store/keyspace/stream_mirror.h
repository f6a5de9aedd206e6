#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "store/keyspace/value_mirror.h"
#include "store/op/stream_element.h"

namespace cloakroom {

/// Tracks how much of a large stream a live copy has received. Redis accepts entries only in the
/// order of their ids, so the mirror remembers the newest id that it has sent, and the removals up
/// to that id. Adding and trimming therefore cost no memory here.
class StreamMirror final : public ValueMirror {
 public:
  void WillApply(const Op& op, const Entry& entry) override;
  [[nodiscard]] bool empty() const override { return sent_ == kZeroStreamId; }
  bool SendPiece(uint32_t db, const Entry& entry, size_t bytes_max, TimeMs deadline,
                 CopySink& sink) override;

 private:
  StreamId sent_;
  StreamId trimmed_;  // the copy must drop its entries up to this id
  std::vector<StreamId> removed_;
};

}  // namespace cloakroom
