#include "store/rows/friendship.h"

#include <algorithm>
#include <array>
#include <optional>

#include "store/base/number.h"
#include "store/collections/item_sequence.h"
#include "store/collections/sorted_value.h"

namespace cloakroom {

std::string_view FriendStateName(FriendState state) {
  constexpr std::array<std::string_view, 4> kNames = {"none", "friends", "sent", "received"};
  return kNames[static_cast<size_t>(state)];
}

FriendRow FriendRow::Mirrored() const {
  if (state == FriendState::kSent) return {FriendState::kReceived, since};
  return {state == FriendState::kReceived ? FriendState::kSent : state, since};
}

RowKey FriendListKey(std::string_view ns, std::string_view user, FriendState state) {
  const auto number = static_cast<char>(state);
  return RowKey::Of(kFriendsDb, {ns, user, {&number, 1}});
}

FriendRow FindFriendRow(const Keyspace& keys, const FriendPair& pair) {
  for (const FriendState state : kFriendLists) {
    const Entry* const list = FriendListKey(pair.ns, pair.user, state).Find(keys);
    if (const std::optional<double> since = SortedScore(list, pair.other))
      return {state, static_cast<TimeMs>(*since)};
  }
  return {};
}

void PutFriendRow(const Keyspace& keys, const FriendPair& pair, const FriendRow& row,
                  WriteBatch& batch) {
  const FriendRow old = FindFriendRow(keys, pair);
  if (old == row) return;
  if (old.state != FriendState::kNone && old.state != row.state) {
    const RowKey list = FriendListKey(pair.ns, pair.user, old.state);
    batch.SortedRemove(list.db, keys.Ref(list.bytes), {&pair.other, 1});
  }
  if (row.state == FriendState::kNone) return;
  const RowKey list = FriendListKey(pair.ns, pair.user, row.state);
  const auto score = static_cast<double>(row.since);
  batch.SortedAdd(list.db, keys.Ref(list.bytes), std::array{pair.other, Scored::ValueOf(score)});
}

size_t CountFriends(const Keyspace& keys, const RowKey& list) {
  return ItemView(list.Find(keys)).size();
}

// A cursor identifies the last row of a page, in the form "<since>-<user>".
Result<FriendPage> ListFriends(const Keyspace& keys, const RowKey& list, std::string_view cursor,
                               size_t count) {
  const ItemView rows(list.Find(keys));
  size_t older = rows.size();
  if (cursor != "0") {
    const size_t dash = cursor.find('-');
    int64_t since = 0;
    if (dash == std::string_view::npos || !ParseInteger(cursor.substr(0, dash), since))
      return Fail(Code::kInvalid,
                  "invalid CURSOR, must be 0 or the cursor returned by the previous call");
    older = SortedRank(rows, {cursor.substr(dash + 1), static_cast<double>(since)});
  }
  count = std::min(count, older);
  FriendPage page;
  page.users.resize(count);
  auto next = page.users.rbegin();
  rows.ForEach({older - count, count}, false,
               [&next](std::string_view item) { *next++ = Scored::Of(item); });
  if (count < older)
    page.cursor = fmt::format("{}-{}", static_cast<TimeMs>(page.users.back().score),
                              page.users.back().member);
  return page;
}

}  // namespace cloakroom
