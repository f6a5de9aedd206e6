#pragma once

#include <span>
#include <string_view>

#include "client/cli/table/file/json_lines.h"
#include "client/cli/table/file/values.h"
#include "client/cli/table/pipeline.h"
#include "store/base/function_ref.h"

namespace cloakroom::tables {

// These functions scan a table while clients may be changing it. A row that exists throughout
// the scan is visited. The arguments of `take` are valid only during the call.

/// Without `with_fields`, only the ids are read.
[[nodiscard]] Result<void> ScanUsers(
    const Target& target, bool with_fields,
    FunctionRef<Result<void>(std::string_view id, std::span<const Field> fields)> take);

/// Visits each user who has friends or friend requests, possibly more than once.
[[nodiscard]] Result<void> ScanFriendOwners(const Target& target,
                                            FunctionRef<Result<void>(std::string_view user)> take);

/// One of the two rows that store a friendship.
struct ListedRow {
  std::string_view user;
  std::string_view other;
  State state = State::kFriends;
  TimeMs since = 0;

  /// Whether `user` is the smaller id, comparing first by length and then bytewise.
  [[nodiscard]] bool IsAtOwner() const {
    return user.size() != other.size() ? user.size() < other.size() : user < other;
  }
};

/// Visits each friendship row once.
[[nodiscard]] Result<void> ScanFriendRows(const Target& target,
                                          FunctionRef<Result<void>(const ListedRow& row)> take);

}  // namespace cloakroom::tables
