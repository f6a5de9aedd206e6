#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "store/base/random_bits.h"
#include "store/table/element.h"
#include "store/table/entry.h"

namespace cloakroom {

// Functions that read the hash in an entry of type kHash. A small hash is packed in order of
// insertion: see packed.h, and timed_pack.h if a field has a deadline. A larger one is an
// ElementTable. The functions leave out fields that are dead at `now`. Views are valid until the
// next Apply or Sweep.

/// O(size) for a packed hash. For a table O(fields that are dead and not freed yet).
[[nodiscard]] size_t HashSize(const Entry& entry, TimeMs now);
[[nodiscard]] std::optional<Element> HashFind(const Entry& entry, std::string_view field,
                                              TimeMs now);
[[nodiscard]] inline std::optional<std::string_view> HashGet(const Entry& entry,
                                                             std::string_view field, TimeMs now) {
  const std::optional<Element> found = HashFind(entry, field, now);
  return found ? std::optional(found->value) : std::nullopt;
}
void HashForEach(const Entry& entry, TimeMs now, VisitElement visit);
/// Visits all fields of a packed hash and returns 0, whatever the cursor. For a table, see
/// Table::Scan.
uint64_t HashScan(const Entry& entry, TimeMs now, uint64_t cursor, VisitElement visit);
/// A random field. Precondition: a field lives at `now`.
[[nodiscard]] Element HashPick(const Entry& entry, TimeMs now, DrawBits draw);
/// The earliest deadline of the fields that live at `now`. kNoDeadline: none of them has one.
[[nodiscard]] TimeMs HashNextDeadline(const Entry& entry, TimeMs now);
[[nodiscard]] bool HashHasLiveField(const Entry& entry, TimeMs now);

[[nodiscard]] inline bool HashIsPacked(const Entry& entry) {
  return entry.encoding() != Encoding::kTable;
}
/// Whether a packed hash has the form of timed_pack.h.
[[nodiscard]] inline bool IsTimed(Encoding encoding) {
  return encoding == Encoding::kTimed || encoding == Encoding::kTimedWide;
}
/// Whether Redis would store this hash packed too. See Encoding::kWide.
[[nodiscard]] inline bool HashIsSmall(const Entry& entry) {
  return entry.encoding() == Encoding::kPlain || entry.encoding() == Encoding::kTimed;
}

/// Whether `type` and `encoding`, which may be any, are those of a hash in the form of
/// timed_pack.h.
[[nodiscard]] inline bool IsTimedHash(ValueType type, Encoding encoding) {
  return type == ValueType::kHash && IsTimed(encoding);
}

/// Whether `entry`, of any type, is a hash of which a field that lives at `now` has a deadline.
[[nodiscard]] inline bool HasFieldDeadlines(const Entry& entry, TimeMs now) {
  return entry.type() == ValueType::kHash && HashNextDeadline(entry, now) != kNoDeadline;
}

/// Whether the key of `entry`, of any type, exists at `now`. A hash ends with its last field.
[[nodiscard]] inline bool KeyLives(const Entry& entry, TimeMs now) {
  return entry.LiveAt(now) &&
         (entry.type() != ValueType::kHash || entry.encoding() == Encoding::kPlain ||
          HashHasLiveField(entry, now));
}

}  // namespace cloakroom
