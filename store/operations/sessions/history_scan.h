#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/operations/sessions/session_match.h"
#include "store/operations/sessions/user.h"

namespace cloakroom {

struct HistoryPage {
  struct Record {
    uint64_t position;
    std::string bytes;  // see EncodeEnded
  };
  uint64_t cursor = 0;  // as in ScanPage
  std::vector<Record> records;
};

/// Reads about `count` history records from the position `cursor` on, and returns those of `ns`
/// that match. A user's records are on one page. Positions are the same on all nodes and in all
/// scopes, so a scan survives a failover or slot migration. It misses a user whose ended sessions
/// are all still waiting to be freed.
///   cost  O(count + the records of one user)
[[nodiscard]] HistoryPage ScanHistory(const SessionSpace& space, std::string_view ns,
                                      const SessionMatch& match, ScanScope scope, uint64_t cursor,
                                      size_t count, TimeMs now);

}  // namespace cloakroom
