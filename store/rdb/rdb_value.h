#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/rdb/rdb_cursor.h"
#include "store/rdb/rdb_format.h"
#include "store/rdb/rdb_sink.h"

namespace cloakroom {

/// Gathers words and hands them to a sink in parts. So the sink is not called for each word, and a
/// large collection is never held as a whole.
class RdbParts {
 public:
  explicit RdbParts(RdbSink& sink) : sink_(sink) {}

  /// Adds the words of one element: a member, or a field and its value.
  [[nodiscard]] Result<void> Add(std::string_view word);
  [[nodiscard]] Result<void> Add(std::string_view field, std::string_view value);
  [[nodiscard]] Result<void> Flush();

 private:
  static constexpr size_t kWordsMax = 512;
  static constexpr size_t kBytesMax = 64 * 1024;

  void Hold(std::string_view word);
  [[nodiscard]] Result<void> FlushFull();

  RdbSink& sink_;
  std::string bytes_;
  std::vector<size_t> ends_;  // of each word in bytes_
  std::vector<std::string_view> words_;
};

/// Reads the value of a string or collection, one unit at a time, so that it may arrive in pieces.
class RdbValueReader {
 public:
  explicit RdbValueReader(RdbSink& sink) : sink_(sink), parts_(sink) {}

  /// Begins a value of `type`. `key` and what it views must stay valid until the value ends.
  void Start(const RdbType& type, const RdbKey& key);

  /// Reads the next unit: a count, an element, or a packed string. True: it was the last. If the
  /// cursor is not ok afterwards, nothing was read.
  ///   errors  those of the sink; kInvalid for a malformed packed form
  [[nodiscard]] Result<bool> Next(RdbCursor& cursor);
  /// Whether the value has no elements. The sink did not get it then.
  [[nodiscard]] bool empty() const { return !begun_; }

 private:
  [[nodiscard]] Result<bool> String(RdbCursor& cursor);
  [[nodiscard]] Result<bool> Counted(RdbCursor& cursor);
  [[nodiscard]] Result<void> Element(RdbCursor& cursor);
  [[nodiscard]] Result<void> ScoredElement(RdbCursor& cursor);
  [[nodiscard]] Result<void> Node(RdbCursor& cursor);
  [[nodiscard]] Result<bool> Packed(RdbCursor& cursor);
  [[nodiscard]] Result<void> Unpack(std::string_view packed);
  [[nodiscard]] tl::unexpected<Error> Malformed(std::string_view what) const;
  [[nodiscard]] Result<void> PackedElement(std::string_view element);
  [[nodiscard]] Result<void> EmitField(std::string_view field, std::string_view value,
                                       TimeMs deadline);
  [[nodiscard]] Result<void> EmitScore(std::string_view member, double score);
  [[nodiscard]] Result<void> Begin();
  [[nodiscard]] Result<void> End();

  RdbSink& sink_;
  RdbParts parts_;
  RdbLayout layout_ = RdbLayout::kString;
  const RdbKey* key_ = nullptr;
  bool begun_ = false;
  std::optional<uint64_t> left_;  // elements that follow, once the count is known
  int64_t first_deadline_ = 0;    // kPairsTimes
  std::string decoded_[2];
  uint64_t packed_at_ = 0;  // the position of the packed form
  // How many words of an element have been read, and those words: the field, then the value.
  size_t held_ = 0;
  std::string field_;
  std::string value_;
};

}  // namespace cloakroom
