#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/op/stream_element.h"
#include "store/rdb/rdb_cursor.h"
#include "store/rdb/rdb_format.h"
#include "store/rdb/rdb_groups.h"
#include "store/rdb/rdb_sink.h"
#include "store/rdb/rdb_skip.h"
#include "store/rdb/rdb_templates.h"

namespace cloakroom {

/// Reads the value of a string or collection, one unit at a time, so that it may arrive in pieces.
class RdbValueReader {
 public:
  explicit RdbValueReader(RdbSink& sink) : sink_(sink) {}

  /// Begins a value of `type`. `key` and the bytes it refers to must stay valid until the value
  /// ends.
  void Start(const RdbType& type, const RdbKey& key);

  /// Reads the next unit (a count, some elements or a compact encoding), and returns true if it
  /// was the last. If the cursor is not ok afterwards, nothing was read.
  ///   errors  kInvalid for a malformed compact encoding, and the sink's errors
  [[nodiscard]] Result<bool> Next(RdbCursor& cursor);
  /// Begins the definition of a hash template, to which later values may refer.
  void StartTemplate() { templates_.StartDefinition(); }
  /// Like Next, for the units of that definition.
  [[nodiscard]] Result<bool> NextOfTemplate(RdbCursor& cursor);
  /// Whether the value has no elements. Such a value is not passed to the sink.
  [[nodiscard]] bool empty() const { return !begun_; }

 private:
  [[nodiscard]] Result<bool> String(RdbCursor& cursor);
  [[nodiscard]] Result<bool> Counted(RdbCursor& cursor);
  [[nodiscard]] Result<void> Element(RdbCursor& cursor);
  [[nodiscard]] Result<void> ScoredElement(RdbCursor& cursor);
  [[nodiscard]] Result<void> Node(RdbCursor& cursor);
  [[nodiscard]] Result<bool> StreamUnit(RdbCursor& cursor);
  [[nodiscard]] Result<void> StreamNode(RdbCursor& cursor);
  [[nodiscard]] Result<bool> StreamNumbers(RdbCursor& cursor);
  [[nodiscard]] Result<bool> GroupUnit(RdbGroupReader& groups, RdbCursor& cursor);
  [[nodiscard]] Result<bool> EndStream();
  [[nodiscard]] Result<bool> Compact(RdbCursor& cursor);
  [[nodiscard]] Result<void> ReadCompact(std::string_view compact);
  [[nodiscard]] tl::unexpected<Error> Malformed(std::string_view what) const;
  [[nodiscard]] Result<void> CompactElement(std::string_view element);
  [[nodiscard]] Result<void> EmitField(std::string_view field, std::string_view value,
                                       TimeMs deadline);
  [[nodiscard]] Result<void> EmitScore(std::string_view member, double score);
  /// Adds an element to part_. The arguments are those of OpElements::Add.
  template <typename... Strings>
  [[nodiscard]] Result<void> Emit(const Strings&... strings);
  [[nodiscard]] Result<void> Flush();
  [[nodiscard]] Result<void> Begin();
  [[nodiscard]] Result<void> End();

  RdbSink& sink_;
  OpElements part_;  // not yet passed to the sink
  RdbTemplates templates_;
  RdbLayout layout_ = RdbLayout::kString;
  const RdbKey* key_ = nullptr;
  bool begun_ = false;
  std::optional<uint64_t> left_;  // elements that follow, once the count is known
  int64_t first_deadline_ = 0;    // kPairsTimes
  std::string decoded_[2];
  uint64_t compact_at_ = 0;  // file offset of the compact encoding
  // A partly read element: the number of strings read so far, then the strings.
  size_t held_ = 0;
  std::string field_;
  std::string value_;
  struct StreamProgress {
    StreamId oldest;
    StreamId newest;
    StreamId last;  // of the head
    uint64_t entries = 0;
    bool skips = false;  // skipper_ reads the rest
  } stream_;
  std::optional<RdbGroupReader> groups_;  // set while it reads a stream's groups
  RdbSkipper skipper_;
};

}  // namespace cloakroom
