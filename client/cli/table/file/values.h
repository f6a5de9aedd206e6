#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "client/cli/table/file/options.h"

namespace cloakroom::tables {

/// Returns the server's name for `state`.
[[nodiscard]] std::string_view NameOf(State state);
/// Parses the server's state names, and common synonyms from other databases.
[[nodiscard]] std::optional<State> ParseState(std::string_view text);

/// Whether `text` is a number or a UUID, and therefore unlikely to be a column name.
[[nodiscard]] bool LooksLikeId(std::string_view text);
/// Returns the numeric value of `id` if a sequence could have issued it, or else 0.
[[nodiscard]] int64_t SequenceValueOf(std::string_view id);

/// Explains why `id` looks damaged, completing a sentence whose subject is the id. Returns an
/// empty string if it looks intact. `among_numbers` means that most ids so far are numeric.
[[nodiscard]] std::string_view WhyIdLooksDamaged(std::string_view id, bool among_numbers);

}  // namespace cloakroom::tables
