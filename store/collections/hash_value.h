#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "store/base/random_bits.h"
#include "store/table/element.h"
#include "store/table/entry.h"

namespace cloakroom {

// Readers for entries of type kHash. A small hash is compact, in insertion order: see compact.h, or
// timed_walk.h if a field has a deadline. A large one is an ElementTable. Fields expired at `now`
// are skipped. Views are valid until the next Apply or Sweep.

/// O(size) for a compact hash, and O(expired fields not yet freed) for a table.
[[nodiscard]] size_t HashSize(const Entry& entry, TimeMs now);
/// Whether HashSize exceeds `count`. O(count) for a compact hash without deadlines.
[[nodiscard]] bool HashExceeds(const Entry& entry, size_t count, TimeMs now);
[[nodiscard]] std::optional<Element> HashFind(const Entry& entry, std::string_view field,
                                              TimeMs now);
[[nodiscard]] inline std::optional<std::string_view> HashGet(const Entry& entry,
                                                             std::string_view field, TimeMs now) {
  const std::optional<Element> found = HashFind(entry, field, now);
  return found ? std::optional(found->value) : std::nullopt;
}
void HashForEach(const Entry& entry, TimeMs now, VisitElement visit);
/// Like Table::Scan. For a compact hash, ignores the cursor, visits all fields and returns 0.
uint64_t HashScan(const Entry& entry, TimeMs now, uint64_t cursor, VisitElement visit);
/// A random field. Precondition: at least one field is live at `now`.
[[nodiscard]] Element HashPick(const Entry& entry, TimeMs now, RandomBits random);
/// The earliest deadline among the fields live at `now`, or kNoDeadline.
[[nodiscard]] TimeMs HashNextDeadline(const Entry& entry, TimeMs now);
[[nodiscard]] bool HashHasLiveField(const Entry& entry, TimeMs now);

[[nodiscard]] inline bool HashIsCompact(const Entry& entry) {
  return entry.encoding() != Encoding::kTable;
}
/// Whether a compact hash uses the format of timed_walk.h.
[[nodiscard]] inline bool IsTimed(Encoding encoding) {
  return encoding == Encoding::kTimed || encoding == Encoding::kTimedWide;
}
/// Whether Redis would also use its compact encoding for this hash. See Encoding::kWide.
[[nodiscard]] inline bool HashIsSmall(const Entry& entry) {
  return entry.encoding() == Encoding::kPlain || entry.encoding() == Encoding::kTimed;
}

/// Like IsTimed, for a value of any type.
[[nodiscard]] inline bool IsTimedHash(ValueType type, Encoding encoding) {
  return type == ValueType::kHash && IsTimed(encoding);
}

/// Whether `entry`, of any type, is a hash with a live field that has a deadline.
[[nodiscard]] inline bool HasFieldDeadlines(const Entry& entry, TimeMs now) {
  return entry.type() == ValueType::kHash && HashNextDeadline(entry, now) != kNoDeadline;
}

/// Whether the key of `entry`, of any type, exists at `now`. A hash expires with its last field.
[[nodiscard]] inline bool KeyLives(const Entry& entry, TimeMs now) {
  return entry.LiveAt(now) &&
         (entry.type() != ValueType::kHash || entry.encoding() == Encoding::kPlain ||
          HashHasLiveField(entry, now));
}

}  // namespace cloakroom
