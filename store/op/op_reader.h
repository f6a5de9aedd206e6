#pragma once

#include <cstdint>
#include <string_view>

#include "store/base/coding.h"
#include "store/base/time.h"
#include "store/op/op.h"

namespace cloakroom {

/// One op, decoded. Parts that its kind does not have are zero or empty. Views point to the record.
struct Op {
  OpKind kind{};
  uint32_t db = 0;
  uint32_t db2 = 0;
  uint32_t count = 0;  // how many pairs, fields or members `payload` has
  std::string_view key;
  std::string_view key2;
  TimeMs deadline = 0;       // kPutString, kPutText, kSetDeadline
  uint64_t offset = 0;       // kAppendString, kWriteString; the index in a list or sorted set
  uint64_t removed = 0;      // how many elements are removed from there on
  std::string_view payload;  // a value, elements (see ElementReader) or a session op's payload

  /// Whether this is an op of a session.
  [[nodiscard]] bool ForSessions() const { return kind >= OpKind::kSessionFirst; }
};

/// Walks the ops of a record. The bytes may come from a disk or a peer, so all of them are checked.
/// No read leaves the bytes, and a malformed op ends the walk as failed.
///
///   OpReader reader(ops);
///   for (Op op; reader.Next(op);) ...
///   if (!reader.ok()) ...
class OpReader {
 public:
  explicit OpReader(std::string_view ops) : bytes_(ops) {}

  /// Reads the next op and checks all its parts. False: the ops have ended, or are malformed.
  [[nodiscard]] bool Next(Op& op);
  /// Whether everything that was read so far was well-formed.
  [[nodiscard]] bool ok() const { return bytes_.ok(); }
  /// How many bytes are not read yet.
  [[nodiscard]] size_t left() const { return bytes_.left(); }

 private:
  void ReadPayload(Op& op);
  void ReadElements(Op& op, uint32_t parts);

  ByteReader bytes_;
};

/// Whether `value` is a score of a sorted set: the eight bytes of a double that is not NaN.
[[nodiscard]] bool IsScore(std::string_view value);

/// The elements of an op of a collection, in the order that op.h gives: field, value, field, ...
class ElementReader {
 public:
  /// `payload` is that of an Op that an OpReader has checked.
  explicit ElementReader(std::string_view payload) : bytes_(payload) {}
  [[nodiscard]] bool more() const { return bytes_.left() > 0; }
  [[nodiscard]] std::string_view Next() { return bytes_.Sized(); }
  [[nodiscard]] TimeMs NextDeadline() { return static_cast<TimeMs>(bytes_.Varint()); }

 private:
  ByteReader bytes_;
};

}  // namespace cloakroom
