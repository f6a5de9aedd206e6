#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/base/time.h"

namespace cloakroom {

/// From store time `since` on, the wall clock was `wall_offset_ms` ahead of store time.
struct WallOffset {
  TimeMs since = 0;
  TimeMs wall_offset_ms = 0;  // negative: behind

  friend bool operator==(const WallOffset&, const WallOffset&) = default;
};

/// Converts between store time and wall-clock time, with one offset per interval between wall-clock
/// jumps. Beyond kKept offsets, it drops the older ones that differ least from their neighbours.
/// With no offsets, both times are equal.
class WallOffsets {
 public:
  static constexpr size_t kKept = 1000;

  WallOffsets() = default;
  /// Creates a constant offset of `wall_offset_ms`.
  explicit WallOffsets(TimeMs wall_offset_ms) : all_{{0, wall_offset_ms}} {}

  /// Applies `offset` from `offset.since` on, dropping any later offsets.
  void Set(const WallOffset& offset);

  [[nodiscard]] TimeMs newest() const { return all_.empty() ? 0 : all_.back().wall_offset_ms; }
  [[nodiscard]] TimeMs newest_since() const { return all_.empty() ? 0 : all_.back().since; }
  /// The offset at store time `time`.
  [[nodiscard]] TimeMs At(TimeMs time) const;
  /// The largest offset at any time from `time` on.
  [[nodiscard]] TimeMs LargestFrom(TimeMs time) const;
  /// The last store time at which the wall clock showed `wall` or earlier. Negative if none.
  [[nodiscard]] TimeMs LastAt(TimeMs wall) const;

  /// The offsets for times after `after`. Always includes the newest.
  [[nodiscard]] WallOffsets After(TimeMs after) const;

  void AppendTo(std::string& out) const;
  /// Decodes the output of AppendTo from the front of `in`, and advances `in` past it.
  ///   errors  kDamaged  malformed
  [[nodiscard]] static Result<WallOffsets> Decode(std::string_view& in);
  /// Adds each offset of `later` with Set.
  void Merge(const WallOffsets& later);

  [[nodiscard]] bool empty() const { return all_.empty(); }
  friend bool operator==(const WallOffsets&, const WallOffsets&) = default;

 private:
  [[nodiscard]] size_t IndexAt(TimeMs time) const;
  void DropLeast();

  std::vector<WallOffset> all_;  // in order of `since`
};

}  // namespace cloakroom
