#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include "store/base/result.h"

namespace cloakroom {

/// The fields whose values are trimmed of spaces and compared after FoldText.
inline constexpr std::string_view kFoldedFields[] = {"email", "username"};

[[nodiscard]] inline bool IsFoldedField(std::string_view field) {
  return std::ranges::count(kFoldedFields, field) > 0;
}

/// Applies Unicode NFKC case folding, leaving characters unknown to this build unchanged.
/// Returns nullopt if `text` is not UTF-8.
[[nodiscard]] std::optional<std::string> FoldText(std::string_view text);
/// Like FoldText, for a session's label. One that is not UTF-8 is compared as it is.
[[nodiscard]] inline std::string FoldLabel(std::string_view label) {
  return FoldText(label).value_or(std::string(label));
}
/// Like FoldText, but returns code points.
[[nodiscard]] std::optional<std::u32string> FoldToCodePoints(std::string_view text);

/// Whether the field is folded, and a later version of Unicode may fold `value` differently.
[[nodiscard]] bool HasUnknownFolding(std::string_view field, std::string_view value);

/// Checks that all versions of Unicode since 15.0 give a value the same index entry.
///   errors  kInvalid  the field is folded, and the value has an unassigned character, or one that
///                     is newer than 15.0 and affects the folding
[[nodiscard]] Result<void> CheckPortable(std::string_view field, std::string_view value);

}  // namespace cloakroom
