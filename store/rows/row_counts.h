#pragma once

#include <array>
#include <string_view>

#include "store/keyspace/keyspace.h"

namespace cloakroom {

struct RowCount {
  std::string_view name;
  std::string_view meaning;
  size_t count = 0;
};

/// Counts the rows in this shard's slots, for INFO and the metrics.
[[nodiscard]] inline std::array<RowCount, 6> CountRows(const Keyspace& keys) {
  return {{{"table_users", "Users.", keys.OwnSize(kUsersDb)},
           {"table_unique_index_entries", "Unique values of users.", keys.OwnSize(kUniqueDb)},
           {"table_friend_lists", "Lists of friends or of requests.", keys.OwnSize(kFriendsDb)},
           {"table_outbox_entries", "Changes of rows that another shard has yet to confirm.",
            keys.OwnSize(kUserOutboxDb) + keys.OwnSize(kFriendOutboxDb)},
           {"table_sequences", "Sequences of ids.", keys.OwnSize(kSequencesDb)},
           {"table_blocked_users", "Blocked users.", keys.OwnSize(kBlocksDb)}}};
}

}  // namespace cloakroom
