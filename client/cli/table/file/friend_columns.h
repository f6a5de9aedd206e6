#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/cli/table/file/columns.h"

namespace cloakroom::tables {

/// Whether a column with this name holds user ids, like `friendUserId` or `sender`.
[[nodiscard]] bool NamesUser(std::string_view name);
/// Maps a column name to a friendship field: a, b, state, since or "-". Empty if unrecognized.
[[nodiscard]] std::string_view FriendField(std::string_view name);

/// Assigns friendship fields to the columns in `left`, which are still unassigned.
///   errors  kNotFound  the names do not look like a header
///           kInvalid   the user columns are ambiguous, or an extra column may affect the meaning
[[nodiscard]] Result<void> AssignFriendColumns(std::vector<size_t> left, Columns& columns);
/// Whether a column or table name suggests one-sided requests rather than mutual friendships.
[[nodiscard]] bool SuggestsRequests(std::string_view name);
/// Whether a value in an unknown column looks like a flag, code, date, state or direction.
[[nodiscard]] bool MayChangeFriendship(std::string_view value);
/// Returns the advice that ends a message about an unknown column: which options resolve it.
[[nodiscard]] std::string UnknownColumnAdvice(const Columns& columns);

}  // namespace cloakroom::tables
