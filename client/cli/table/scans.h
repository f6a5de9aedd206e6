#pragma once

#include <span>
#include <string_view>

#include "client/cli/table/file/json_lines.h"
#include "client/cli/table/file/values.h"
#include "client/cli/table/pipeline.h"
#include "store/base/function_ref.h"

namespace cloakroom::tables {

// These go through a table while clients change it. A row that stays is met. The arguments of
// `take` are valid during its call.

/// Without `with_fields`, only the ids are read.
[[nodiscard]] Result<void> ScanUsers(
    const Target& target, bool with_fields,
    FunctionRef<Result<void>(std::string_view id, std::span<const Field> fields)> take);

/// Meets the users who have friends or requests, some of them more than once.
[[nodiscard]] Result<void> ScanFriendOwners(const Target& target,
                                            FunctionRef<Result<void>(std::string_view user)> take);

/// One of the two rows of a pair.
struct ListedRow {
  std::string_view user;
  std::string_view other;
  State state = State::kFriends;
  TimeMs since = 0;

  /// Whether `user` is the smaller id: the shorter one, or of equal length the first by bytes.
  [[nodiscard]] bool IsAtHome() const {
    return user.size() != other.size() ? user.size() < other.size() : user < other;
  }
};

/// Meets each row once.
[[nodiscard]] Result<void> ScanFriendRows(const Target& target,
                                          FunctionRef<Result<void>(const ListedRow& row)> take);

}  // namespace cloakroom::tables
