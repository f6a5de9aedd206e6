#include "store/operations/data/key.h"

#include "store/base/check.h"

namespace cloakroom {

bool DeadlineRule::Allows(TimeMs current, TimeMs deadline) const {
  const bool has = current != kNoDeadline;
  if (only_without && has) return false;
  if (only_with && !has) return false;
  if (only_later && (!has || deadline <= current)) return false;
  if (only_earlier && has && deadline >= current) return false;
  return true;
}

bool ExpireKey(const LocatedKey& at, TimeMs deadline, const DeadlineRule& rule, TimeMs now,
               WriteBatch& batch) {
  if (at.entry == nullptr) return false;
  deadline = StorableDeadline(deadline);
  if (!rule.Allows(at.entry->deadline(), deadline)) return false;
  if (deadline <= now) {
    batch.Delete(at.db, at.key);
  } else {
    batch.SetDeadline(at.db, at.key, deadline);
  }
  return true;
}

bool PersistKey(const LocatedKey& at, WriteBatch& batch) {
  if (at.entry == nullptr || at.entry->deadline() == kNoDeadline) return false;
  batch.SetDeadline(at.db, at.key, kNoDeadline);
  return true;
}

void RenameKey(const LocatedKey& from, const LocatedKey& to, WriteBatch& batch) {
  CHECK(from.entry != nullptr);
  CHECK(from.db != to.db || from.key.bytes != to.key.bytes);
  batch.Rename(from.db, from.key, to.db, to.key);
}

void CopyKey(const LocatedKey& from, const LocatedKey& to, WriteBatch& batch) {
  CHECK(from.entry != nullptr);
  CHECK(from.db != to.db || from.key.bytes != to.key.bytes);
  batch.Copy(from.db, from.key, to.db, to.key);
}

}  // namespace cloakroom
