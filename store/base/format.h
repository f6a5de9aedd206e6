#pragma once

#include <fmt/core.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "store/base/time.h"

namespace cloakroom {

/// AppendFormat with type-erased arguments.
void AppendFormatted(std::string& out, fmt::string_view format, fmt::format_args args);

/// Appends the result of fmt::format. Avoids fmt::format_to, which adds seconds of compile time to
/// every file that calls it.
template <typename... T>
void AppendFormat(std::string& out, fmt::format_string<T...> format, T&&... args) {
  AppendFormatted(out, format, fmt::make_format_args(args...));
}

/// Joins `texts` with `separator`. Avoids fmt::join, which adds a second of compile time per file.
template <typename Texts>
[[nodiscard]] std::string JoinText(const Texts& texts, std::string_view separator) {
  std::string joined;
  std::string_view between;
  for (const auto& text : texts) joined.append(std::exchange(between, separator)).append(text);
  return joined;
}

/// Formats a wall-clock time as "2026-12-31 01:00:05 UTC".
[[nodiscard]] std::string UtcText(TimeMs wall_ms);

/// Formats a count: "1 user", "2 users".
[[nodiscard]] std::string Counted(uint64_t count, std::string_view noun);

/// Encodes `bytes` as lower-case hex.
[[nodiscard]] std::string HexText(std::string_view bytes);

}  // namespace cloakroom
