#include "store/rows/user_block.h"

#include <string>

#include "store/base/coding.h"
#include "store/op/op_payload.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

UserBlock UserBlock::Of(const Keyspace& keys, const Entry& entry) {
  ByteReader in(keys.Plain(entry).value());
  return {ReadTime(in), ReadTime(in), in.Sized(), in.Sized(), entry.deadline()};
}

std::optional<UserBlock> UserBlock::At(const Keyspace& keys, const RowKey& key, TimeMs now) {
  const Entry* const entry = key.Find(keys);
  if (entry == nullptr || !entry->LiveAt(now)) return std::nullopt;
  return Of(keys, *entry);
}

void UserBlock::Put(const Keyspace& keys, const RowKey& key, WriteBatch& batch) const {
  std::string value;
  AppendTimes(value, {since_wall, span_ms});
  AppendSized(value, by);
  AppendSized(value, reason);
  batch.PutString(key.db, keys.Ref(key.bytes), value, deadline);
}

bool IsBlocked(const Keyspace& keys, std::string_view ns, std::string_view user, TimeMs now) {
  return keys.HasBlocks() && keys.sessions().Owns(SlotOf(user)) &&
         UserBlock::At(keys, BlockKey(ns, user), now);
}

void EraseBlockReason(const Keyspace& keys, std::string_view ns, std::string_view user, TimeMs now,
                      WriteBatch& batch) {
  if (!IsBlocked(keys, ns, user, now)) return;
  const RowKey key = BlockKey(ns, user);
  UserBlock block = *UserBlock::At(keys, key, now);
  if (!std::exchange(block.reason, {}).empty()) block.Put(keys, key, batch);
}

}  // namespace cloakroom
