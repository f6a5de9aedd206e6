#pragma once

#include <cstdint>
#include <string_view>

#include "store/base/position.h"
#include "store/base/time.h"
#include "store/op/write_batch.h"
#include "store/table/entry.h"

namespace cloakroom {

/// A key of a database, and its live entry or nullptr.
struct LocatedKey {
  uint32_t db = 0;
  const KeyRef& key;
  const Entry* entry = nullptr;
};

/// When EXPIRE or HEXPIRE may change a deadline. Several rules can apply together. A key without a
/// deadline counts as infinitely late.
struct DeadlineRule {
  bool only_without = false;  // NX: the key has none
  bool only_with = false;     // XX: the key has one
  bool only_later = false;    // GT: the new one is later
  bool only_earlier = false;  // LT: the new one is earlier

  [[nodiscard]] bool Allows(TimeMs current, TimeMs deadline) const;
};

/// Sets a live key's deadline if `rule` allows. A deadline at or before `now` deletes the key.
///   deadline  store time, any value; above kDeadlineMax it becomes kDeadlineMax
///   returns   whether the key was changed or deleted
bool ExpireKey(const LocatedKey& at, TimeMs deadline, const DeadlineRule& rule, TimeMs now,
               WriteBatch& batch);

/// Removes the deadline. Returns false if the key is absent or has no deadline.
bool PersistKey(const LocatedKey& at, WriteBatch& batch);

/// Moves the entry and its deadline to `to`, and replaces any entry there.
///   precondition  from.entry is live, and the two keys differ
void RenameKey(const LocatedKey& from, const LocatedKey& to, WriteBatch& batch);

/// Copies the entry and its deadline to `to`, and replaces any entry there.
///   precondition  from.entry is live, and the two keys differ
void CopyKey(const LocatedKey& from, const LocatedKey& to, WriteBatch& batch);

/// Clamps `deadline` to the 48 bits of milliseconds that an entry can store.
[[nodiscard]] inline TimeMs StorableDeadline(TimeMs deadline) {
  return deadline < kDeadlineMax ? deadline : kDeadlineMax;
}

}  // namespace cloakroom
