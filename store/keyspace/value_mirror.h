#pragma once

#include <cstddef>
#include <cstdint>

#include "store/op/op_reader.h"
#include "store/table/entry.h"

namespace cloakroom {

class CopySink;

/// Tracks how much of a large collection a live copy has received, if its elements must be sent in
/// order. Unlike other parts, a piece must arrive exactly once. If one may be lost, start a new
/// mirror.
class ValueMirror {
 public:
  virtual ~ValueMirror() = default;

  /// Records an op that is about to change `entry`.
  virtual void WillApply(const Op& op, const Entry& entry) = 0;
  /// Whether the copy has no element to keep. The next piece then begins a new key.
  [[nodiscard]] virtual bool empty() const = 0;
  /// Sends about `bytes_max` of missing data. Returns true if the copy then equals `entry`.
  ///   deadline  see CopySink
  virtual bool SendPiece(uint32_t db, const Entry& entry, size_t bytes_max, TimeMs deadline,
                         CopySink& sink) = 0;
};

}  // namespace cloakroom
