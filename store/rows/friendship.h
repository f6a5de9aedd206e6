#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/collections/scored.h"
#include "store/rows/row_key.h"

namespace cloakroom {

/// What one user is to another. The numbers are part of the formats.
enum class FriendState : uint8_t { kNone = 0, kFriends = 1, kSent = 2, kReceived = 3 };
/// The states for which a user has a list.
inline constexpr FriendState kFriendLists[] = {FriendState::kFriends, FriendState::kSent,
                                               FriendState::kReceived};

[[nodiscard]] std::string_view FriendStateName(FriendState state);

/// One of the two rows of a pair.
struct FriendRow {
  FriendState state = FriendState::kNone;
  TimeMs since = 0;  // by the wall clock

  /// The other row of the pair.
  [[nodiscard]] FriendRow Mirrored() const;
  friend bool operator==(const FriendRow&, const FriendRow&) = default;
};

/// Two users of a namespace. The row of a pair is the one in the lists of `user`.
struct FriendPair {
  std::string_view ns;
  std::string_view user;
  std::string_view other;

  [[nodiscard]] FriendPair Mirrored() const { return {ns, other, user}; }
  /// Whether `user` is the smaller id, whose slot decides about the pair.
  [[nodiscard]] bool IsAtHome() const {
    return user.size() != other.size() ? user.size() < other.size() : user < other;
  }
  [[nodiscard]] FriendPair AtHome() const { return IsAtHome() ? *this : Mirrored(); }
  /// The slot of the row.
  [[nodiscard]] uint32_t slot() const { return SlotIn(kFriendsDb, SlotOf(user)); }
};

/// The key of a sorted set of users, each scored by its `since`.
[[nodiscard]] RowKey FriendListKey(std::string_view ns, std::string_view user, FriendState state);

[[nodiscard]] FriendRow FindFriendRow(const Keyspace& keys, const FriendPair& pair);
/// Replaces the row of `pair`, and not the other one. kNone removes it.
void PutFriendRow(const Keyspace& keys, const FriendPair& pair, const FriendRow& row,
                  WriteBatch& batch);

/// How many users a list has. O(1).
[[nodiscard]] size_t CountFriends(const Keyspace& keys, const RowKey& list);

struct FriendPage {
  std::string cursor = "0";  // "0": this is the last page
  std::vector<Scored> users;
};

/// At most `count` users of a list, newest first, from `cursor` on ("0": the start).
///   count   above 0
///   errors  kInvalid  no page has returned this cursor
///   cost    O(log size + count)
[[nodiscard]] Result<FriendPage> ListFriends(const Keyspace& keys, const RowKey& list,
                                             std::string_view cursor, size_t count);

}  // namespace cloakroom
