#pragma once

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/clear_buffer.h"
#include "store/base/position.h"
#include "store/base/time.h"
#include "store/op/ack_level.h"
#include "store/op/op.h"
#include "store/op/op_reader.h"
#include "store/op/stream_element.h"

namespace cloakroom {

class OpElements;
struct GroupElement;

/// A field of a hash and its deadline, which may be kNoDeadline.
struct FieldDeadline {
  std::string_view field;
  TimeMs deadline = kNoDeadline;
};

/// The ops of one command, encoded as in the log. Handlers add ops. The dispatcher commits the
/// batch if the handler succeeds, and drops it otherwise. Ops are applied in order. A handler that
/// reads the keyspace does not see its own batch.
///
/// The batch also keeps the Position of each key, so that the primary hashes it only once.
class WriteBatch {
 public:
  /// Sets `key` to a string, and replaces any entry there. kNoDeadline: the string never expires.
  void PutString(uint32_t db, const KeyRef& key, std::string_view value, TimeMs deadline);
  /// Like PutString, but OBJECT ENCODING never reports the value as an int.
  void PutText(uint32_t db, const KeyRef& key, std::string_view value, TimeMs deadline);
  /// Appends to the string at `key`, whose current length is `offset`. If 0, may create the key.
  void AppendString(uint32_t db, const KeyRef& key, uint64_t offset, std::string_view bytes);
  /// Overwrites the string at `key` from `offset` on, and fills a gap with zeros. Keeps the
  /// deadline. Creates the key if it is absent.
  void WriteString(uint32_t db, const KeyRef& key, uint64_t offset, std::string_view bytes);

  /// Sets the deadline of the live entry at `key`. kNoDeadline: removes it.
  void SetDeadline(uint32_t db, const KeyRef& key, TimeMs deadline);
  void Delete(uint32_t db, const KeyRef& key);
  /// Moves the entry at `key`, with its deadline, to `key2` of `db2`. Replaces any entry there.
  void Rename(uint32_t db, const KeyRef& key, uint32_t db2, const KeyRef& key2);
  /// Copies the entry at `key`, with its deadline, to `key2` of `db2`. Replaces any entry there.
  void Copy(uint32_t db, const KeyRef& key, uint32_t db2, const KeyRef& key2);

  /// Sets fields of the hash at `key`, which is created if absent: field, value, field, value, ...
  /// The fields lose their deadlines.
  void HashSet(uint32_t db, const KeyRef& key, std::span<const std::string_view> fields_values);
  /// Sets or removes deadlines of fields. Ignores absent fields, and an absent hash.
  void HashSetDeadlines(uint32_t db, const KeyRef& key, std::span<const FieldDeadline> fields);
  /// Deletes fields, and ignores absent ones. Deletes a hash that is left empty.
  void HashDelete(uint32_t db, const KeyRef& key, std::span<const std::string_view> fields);
  /// Adds members to the set at `key`, which is created if absent.
  void SetAdd(uint32_t db, const KeyRef& key, std::span<const std::string_view> members);
  /// Removes members, and ignores absent ones. Deletes a set that is left empty.
  void SetRemove(uint32_t db, const KeyRef& key, std::span<const std::string_view> members);

  /// An upper bound on list indexes and lengths, used to mean "the end of the list".
  static constexpr uint64_t kListEnd = (uint64_t{1} << 42) - 1;
  /// Replaces `removed` elements of the list at `key`, from `index` on, with `elements`. Creates
  /// the list if it is absent.
  void ListSplice(uint32_t db, const KeyRef& key, uint64_t index, uint64_t removed,
                  std::span<const std::string_view> elements);
  /// Removes `count` elements from `index` on. Deletes a list that is left empty.
  void ListRemove(uint32_t db, const KeyRef& key, uint64_t index, uint64_t count);
  /// Sets the scores of members of the sorted set at `key`, which is created if absent: member,
  /// score, member, score, ... For scores see IsScore.
  void SortedAdd(uint32_t db, const KeyRef& key, std::span<const std::string_view> members_scores);
  /// Removes members, and ignores absent ones. Deletes a set that is left empty.
  void SortedRemove(uint32_t db, const KeyRef& key, std::span<const std::string_view> members);
  /// Removes `count` members from the rank `first` on. Deletes a set that is left empty.
  void SortedRemoveRanks(uint32_t db, const KeyRef& key, uint64_t first, uint64_t count);

  /// Adds an entry to the stream at `key`, which is created if absent: field, value, field, ...
  void StreamAdd(uint32_t db, const KeyRef& key, StreamId id,
                 std::span<const std::string_view> fields_values);
  /// Puts encoded elements into the stream at `key`, which is created if absent: name, value, ...
  void StreamPut(uint32_t db, const KeyRef& key, std::span<const std::string_view> names_values);
  /// Removes entries, and ignores absent ones.
  void StreamRemove(uint32_t db, const KeyRef& key, std::span<const StreamId> ids);
  /// Removes the entries up to and including `last`.
  void StreamTrim(uint32_t db, const KeyRef& key, StreamId last);
  /// Adds or replaces consumer groups, consumers and pending entries of the stream at `key`, which
  /// is created if absent. Ignores an element whose group or consumer is absent.
  void GroupPut(uint32_t db, const KeyRef& key, std::span<const GroupElement> elements);
  /// Removes them, and ignores absent ones. A group or consumer takes all that it has with it.
  void GroupRemove(uint32_t db, const KeyRef& key, std::span<const GroupElement> elements);

  /// The op that PutElements has last written for one key.
  struct OpenOp {
    OpKind kind{};
    size_t count = 0;
    size_t count_at = 0;  // offsets in bytes()
    size_t end = 0;
  };
  /// Adds at least one element to the collection at `key`, with an op of `kind` that creates the
  /// key if it is absent. For a list, it appends. If `open` is of that kind and still the last op,
  /// it is extended instead, so that a value which arrives in parts is applied at once.
  void PutElements(OpKind kind, uint32_t db, const KeyRef& key, const OpElements& elements,
                   OpenOp& open);
  /// Makes room for ops of `bytes` more.
  void Reserve(size_t bytes) { bytes_.reserve(bytes_.size() + bytes); }

  /// Copies a decoded collection op into the batch. `key` must be the op's key.
  void Repeat(const Op& op, const KeyRef& key);

  void FlushDb(uint32_t db);
  /// Deletes all keys and sessions, but keeps policies.
  void FlushAll();
  void SwapDb(uint32_t db, uint32_t db2);
  void SetOrigin(std::string_view origin);

  /// Adds a session op. `kind` defines the format of `payload`.
  void Add(OpKind kind, uint32_t db, const KeyRef& key, std::string_view payload);

  /// Holds any reply that reports these ops until they reach `level` (kReplicas or kSafe),
  /// whichever command added them.
  void Require(AckLevel level) { required_ = std::max(required_, level); }
  /// kMemory means that the command decides.
  [[nodiscard]] AckLevel required() const { return required_; }

  [[nodiscard]] bool empty() const { return bytes_.empty(); }
  /// Empties the batch for the next command. Keeps its buffer, unless that has become huge.
  void Clear() {
    ClearBuffer(bytes_, kKeepBytesMax);
    positions_.clear();
    beyond_ = 0;
    required_ = AckLevel::kMemory;
  }
  [[nodiscard]] const std::string& bytes() const { return bytes_; }
  /// The string that holds bytes(), which the log may take when the batch is committed.
  [[nodiscard]] std::string* owner() { return &bytes_; }
  /// An upper bound on the bytes that the ops write or move: the batch itself, zero-filled gaps,
  /// and strings that are reallocated. Copies and hash field timers have unknown size and count as
  /// huge.
  [[nodiscard]] size_t reach() const { return bytes_.size() + beyond_; }
  /// The positions of all keys in the batch, in order. kRename and kCopy have two; kFlushDb,
  /// kFlushAll, kSwapDb and kSetOrigin have none.
  [[nodiscard]] const std::vector<Position>& positions() const { return positions_; }

 private:
  static constexpr size_t kKeepBytesMax = 1 << 20;

  void Prefix(OpKind kind, uint32_t db, const KeyRef& key, std::initializer_list<uint64_t> numbers);
  void Elements(OpKind kind, uint32_t db, const KeyRef& key, size_t count,
                std::span<const std::string_view> elements);
  void Keyless(OpKind kind, uint32_t db);

  static constexpr size_t kUnknownBytes = size_t{1} << 50;

  std::string bytes_;
  std::vector<Position> positions_;
  size_t beyond_ = 0;
  AckLevel required_ = AckLevel::kMemory;
};

}  // namespace cloakroom
