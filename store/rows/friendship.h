#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/collections/scored.h"
#include "store/rows/row_key.h"

namespace cloakroom {

/// One user's relationship to another. The numbers are part of the formats.
enum class FriendState : uint8_t { kNone = 0, kFriends = 1, kSent = 2, kReceived = 3 };
/// The states that have a list per user.
inline constexpr FriendState kFriendLists[] = {FriendState::kFriends, FriendState::kSent,
                                               FriendState::kReceived};

[[nodiscard]] std::string_view FriendStateName(FriendState state);

/// One user's side of a friendship or friend request. Each pair of users has two rows.
struct FriendRow {
  FriendState state = FriendState::kNone;
  TimeMs since = 0;  // by the wall clock

  /// The other row of the pair.
  [[nodiscard]] FriendRow Mirrored() const;
  friend bool operator==(const FriendRow&, const FriendRow&) = default;
};

/// Two users of a namespace. The pair's row is the one stored in the lists of `user`.
struct FriendPair {
  std::string_view ns;
  std::string_view user;
  std::string_view other;

  [[nodiscard]] FriendPair Mirrored() const { return {ns, other, user}; }
  /// Whether `user` is the smaller id, whose slot owns the pair and decides its changes.
  [[nodiscard]] bool IsAtOwner() const {
    return user.size() != other.size() ? user.size() < other.size() : user < other;
  }
  [[nodiscard]] FriendPair AtOwner() const { return IsAtOwner() ? *this : Mirrored(); }
  [[nodiscard]] uint32_t slot() const { return SlotIn(kFriendsDb, SlotOf(user)); }
};

/// The key of a sorted set of users, each scored by its `since`.
[[nodiscard]] RowKey FriendListKey(std::string_view ns, std::string_view user, FriendState state);

[[nodiscard]] FriendRow FindFriendRow(const Keyspace& keys, const FriendPair& pair);
/// Replaces the row of `pair`, but not the mirrored row. kNone removes it.
void PutFriendRow(const Keyspace& keys, const FriendPair& pair, const FriendRow& row,
                  WriteBatch& batch);

/// The number of users in a list. O(1).
[[nodiscard]] size_t CountFriends(const Keyspace& keys, const RowKey& list);

struct FriendPage {
  std::string cursor = "0";  // "0": this is the last page
  std::vector<Scored> users;
};

/// At most `count` users of a list, newest first, from `cursor` on ("0": the start).
///   count   above 0
///   errors  kInvalid  `cursor` is malformed
///   cost    O(log size + count)
[[nodiscard]] Result<FriendPage> ListFriends(const Keyspace& keys, const RowKey& list,
                                             std::string_view cursor, size_t count);

}  // namespace cloakroom
