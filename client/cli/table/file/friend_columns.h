#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/cli/table/file/columns.h"

namespace cloakroom::tables {

/// Whether a column of this name holds user ids, as `friendUserId` and `sender` do.
[[nodiscard]] bool NamesUser(std::string_view name);
/// The part of a friendship that `name` stands for: a, b, state, since or "-". Empty: none.
[[nodiscard]] std::string_view FriendField(std::string_view name);

/// Gives the columns `left` their parts in a friendship.
///   errors  kNotFound  the names do not look like a header
///           kInvalid   the users are ambiguous, or a remaining column may change what a row means
[[nodiscard]] Result<void> AssignFriendColumns(std::vector<size_t> left, Columns& columns);
/// Whether the name of a column or table suggests a relation to which only one user has agreed.
[[nodiscard]] bool SuggestsRequests(std::string_view name);
/// Whether a value in an unknown column looks like a flag, code, date, state or direction.
[[nodiscard]] bool MayChangeFriendship(std::string_view value);
/// The end of a message about such a column or value. It names the options that decide.
[[nodiscard]] std::string UnknownColumnAdvice(const Columns& columns);

}  // namespace cloakroom::tables
