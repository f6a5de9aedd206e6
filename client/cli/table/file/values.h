#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "client/cli/table/file/options.h"

namespace cloakroom::tables {

/// The word of the server.
[[nodiscard]] std::string_view NameOf(State state);
/// Reads the server's words, and those that other tables have for them.
[[nodiscard]] std::optional<State> ParseState(std::string_view text);

/// Whether the text is a number or a UUID, and so hardly the name of a column.
[[nodiscard]] bool LooksLikeId(std::string_view text);
/// The value of an id that a sequence could hand out, or 0.
[[nodiscard]] int64_t SequenceValueOf(std::string_view id);

/// Why a cell is probably not the id that the table had, as the rest of a sentence that begins with
/// the cell. Empty: nothing speaks against it.
///   among_numbers  other ids of the file are numbers
[[nodiscard]] std::string_view DoubtOfId(std::string_view id, bool among_numbers);

}  // namespace cloakroom::tables
