#pragma once

#include <cstdint>
#include <string_view>

#include "store/base/coding.h"
#include "store/base/time.h"
#include "store/op/op.h"

namespace cloakroom {

/// A decoded op. Members that its kind does not use are zero or empty. Views point into the record.
struct Op {
  OpKind kind{};
  uint32_t db = 0;
  uint32_t db2 = 0;
  uint32_t count = 0;  // how many pairs, fields or members `payload` has
  std::string_view key;
  std::string_view key2;
  TimeMs deadline = 0;       // kPutString, kPutText, kSetDeadline
  uint64_t offset = 0;       // kAppendString, kWriteString; the index in a list or sorted set
  uint64_t removed = 0;      // the number of elements removed at `offset`
  std::string_view payload;  // a value, elements (see ElementReader) or a session op's payload

  [[nodiscard]] bool ForSessions() const { return kind >= OpKind::kSessionFirst; }
};

/// Iterates over the ops of a record. The input may come from a disk or a peer, so it is fully
/// validated and bounds-checked. A malformed op ends the iteration with an error.
///
///   OpReader reader(ops);
///   for (Op op; reader.Next(op);) ...
///   if (!reader.ok()) ...
class OpReader {
 public:
  explicit OpReader(std::string_view ops) : bytes_(ops) {}

  /// Reads and validates the next op. Returns false at the end or on malformed input.
  [[nodiscard]] bool Next(Op& op);
  /// Whether all ops read so far were well-formed.
  [[nodiscard]] bool ok() const { return bytes_.ok(); }
  /// The number of unread bytes.
  [[nodiscard]] size_t left() const { return bytes_.left(); }

 private:
  void ReadPayload(Op& op);
  template <void (*kReadElement)(ByteReader&)>
  void ReadElements(Op& op);

  ByteReader bytes_;
};

/// Whether `value` is a score of a sorted set: the eight bytes of a double that is not NaN.
[[nodiscard]] bool IsScore(std::string_view value);

/// Iterates over the elements of a collection op, in the order given in op.h.
class ElementReader {
 public:
  /// `payload` must come from an Op that OpReader has validated.
  explicit ElementReader(std::string_view payload) : bytes_(payload) {}
  [[nodiscard]] bool more() const { return bytes_.left() > 0; }
  [[nodiscard]] std::string_view Next() { return bytes_.Sized(); }
  [[nodiscard]] TimeMs NextDeadline() { return static_cast<TimeMs>(bytes_.Varint()); }

 private:
  ByteReader bytes_;
};

}  // namespace cloakroom
