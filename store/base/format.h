#pragma once

#include <fmt/core.h>

#include <string>
#include <string_view>
#include <utility>

#include "store/base/time.h"

namespace cloakroom {

/// AppendFormat for arguments that are packed already.
void AppendFormatted(std::string& out, fmt::string_view format, fmt::format_args args);

/// Appends what fmt::format would return. fmt::format_to does the same, but each file that calls it
/// compiles all of fmt again, which takes seconds.
template <typename... T>
void AppendFormat(std::string& out, fmt::format_string<T...> format, T&&... args) {
  AppendFormatted(out, format, fmt::make_format_args(args...));
}

/// The texts with `separator` between them. fmt::join would add a second to each unit's
/// compilation.
template <typename Texts>
[[nodiscard]] std::string JoinText(const Texts& texts, std::string_view separator) {
  std::string joined;
  std::string_view between;
  for (const auto& text : texts) joined.append(std::exchange(between, separator)).append(text);
  return joined;
}

/// A wall-clock time as "2026-12-31 01:00:05 UTC".
[[nodiscard]] std::string UtcText(TimeMs wall_ms);

/// `bytes` as two lower-case digits each.
[[nodiscard]] std::string HexText(std::string_view bytes);

}  // namespace cloakroom
