#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "store/collections/stream_groups.h"
#include "store/op/group_element.h"
#include "store/rdb/rdb_cursor.h"
#include "store/rdb/rdb_format.h"

namespace cloakroom {

// A stream's consumer group in a dump. Times are 8 bytes of the wall clock, the ids in the lists
// are 16 bytes, and "n" and the other numbers are lengths:
//
//   name, last id, (from layout 2 on) entries read | n (id, time, deliveries) | n (consumer) |
//   (from layout 5 on) n (id of an entry that was released with XNACK)
//   consumer:  name, time seen, (from layout 3 on) time active | n (id)

/// Reads the groups of a stream, one unit at a time (see RdbCursor). A dump names the owner of a
/// pending entry only after all entries of the group, so the reader holds them until then.
class RdbGroupReader {
 public:
  RdbGroupReader(RdbLayout layout, uint64_t groups);

  [[nodiscard]] bool done() const { return stage_ == Stage::kGroup && groups_left_ == 0; }
  /// Reads the next unit, and returns the element that it completes, if any. Its times are
  /// unchecked, and its views last until the next call. If the
  /// cursor is not ok afterwards, nothing was read.
  [[nodiscard]] std::optional<GroupElement> Next(RdbCursor& cursor);

 private:
  enum class Stage : uint8_t { kGroup, kPending, kConsumers, kConsumer, kOwned, kReleased };
  struct Pending {
    StreamId id;
    TimeMs time;
    int64_t deliveries;
  };

  [[nodiscard]] std::optional<GroupElement> Unit(RdbCursor& cursor);
  [[nodiscard]] std::optional<GroupElement> Group(RdbCursor& cursor);
  void PendingUnit(RdbCursor& cursor);
  [[nodiscard]] std::optional<GroupElement> Consumer(RdbCursor& cursor);
  [[nodiscard]] std::optional<GroupElement> Released(RdbCursor& cursor);
  [[nodiscard]] std::optional<GroupElement> Owned(RdbCursor& cursor);

  const RdbLayout layout_;
  Stage stage_ = Stage::kGroup;
  uint64_t groups_left_;
  uint64_t consumers_left_ = 0;
  uint64_t ids_left_ = 0;      // of the list that is being read
  bool has_released_ = false;  // the group's list of released entries is still to come
  std::string group_;
  std::string consumer_;
  std::string decoded_;
  std::deque<Pending> pending_;  // in the order of their ids
  size_t owned_ = 0;             // how many of them have been returned
};

/// Writes the groups of a stream in layout 2, from their elements in order.
class RdbGroupWriter {
 public:
  /// Reads only the sizes of `groups`, and does not keep them.
  RdbGroupWriter(const StreamGroups& groups, TimeMs wall_offset_ms);

  /// The number of groups.
  [[nodiscard]] size_t size() const { return sizes_.size(); }
  /// Holds back a group's consumers, with 16 bytes for each pending entry, until its last element.
  /// TakePieces then returns them.
  void Append(std::string& out, GroupElement element);
  [[nodiscard]] std::vector<std::string> TakePieces() { return std::exchange(pieces_, {}); }

 private:
  struct Sizes {
    size_t consumers;
    size_t pending;
  };
  struct Consumer {
    TimeMs seen = 0;
    size_t pending = 0;
    std::vector<std::string> ids;  // in pieces
  };

  const TimeMs wall_offset_ms_;
  std::vector<Sizes> sizes_;
  size_t begun_ = 0;  // groups
  size_t left_ = 0;   // elements of the current group
  std::map<std::string, Consumer, std::less<>> consumers_;
  std::vector<std::string> pieces_;
};

}  // namespace cloakroom
