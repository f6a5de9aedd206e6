#include "store/merge/merged_rows.h"

#include <algorithm>

#include "store/collections/sorted_value.h"
#include "store/rows/friendship.h"
#include "store/rows/unique_value.h"
#include "store/rows/user_row.h"

namespace cloakroom {
namespace {

bool IsUserIndexed(const Keyspace& keys, const Entry& user) {
  const RowName name = RowName::Of(user.key());
  const auto values = UserRow(keys.Plain(user).value()).UniqueValues(name.ns);
  return values && std::ranges::all_of(*values, [&](const UniqueValue& value) {
           return HolderOf(keys, value.index) == name.user;
         });
}

bool IsListMirrored(const Keyspace& keys, const Entry& list) {
  const RowName name = RowName::Of(list.key());
  bool is_mirrored = true;
  const ItemView others(&list);
  others.ForEach({0, others.size()}, false, [&](std::string_view item) {
    const Scored other = Scored::Of(item);
    const FriendPair pair = FriendPair{name.ns, name.user, other.member}.AtOwner();
    if (FindFriendRow(keys, pair).Mirrored() != FindFriendRow(keys, pair.Mirrored()) &&
        RowKey::Of(kFriendOutboxDb, {pair.ns, pair.user, pair.other}).Find(keys) == nullptr)
      is_mirrored = false;
  });
  return is_mirrored;
}

bool HoldsForAllRows(const Keyspace& keys, uint32_t db,
                     bool (*check)(const Keyspace&, const Entry&)) {
  bool holds = true;
  uint64_t cursor = 0;
  do {
    cursor = keys.Scan(db, cursor, 0, [&](const Entry& row) { holds = holds && check(keys, row); });
  } while (cursor != 0 && holds);
  return holds;
}

}  // namespace

bool AreRowsConsistent(const Keyspace& keys) {
  return HoldsForAllRows(keys, kUsersDb, IsUserIndexed) &&
         HoldsForAllRows(keys, kFriendsDb, IsListMirrored);
}

}  // namespace cloakroom
