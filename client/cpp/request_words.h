#pragma once

#include <optional>
#include <span>
#include <string>
#include <type_traits>
#include <vector>

#include "client/session_client.h"

namespace cloakroom {
inline namespace client_library {

// Helpers that build a command's arguments. Options without a value are omitted.

using Words = std::vector<std::string>;

template <typename... Parts>
void Append(Words& words, const Parts&... parts) {
  const auto append = [&](const auto& part) {
    if constexpr (std::is_integral_v<std::decay_t<decltype(part)>>) {
      words.push_back(std::to_string(part));
    } else {
      words.emplace_back(part);
    }
  };
  (append(parts), ...);
}

template <typename... Parts>
Words WordsOf(const Parts&... parts) {
  Words words;
  Append(words, parts...);
  return words;
}

template <typename T>
void AppendNumber(Words& words, const char* option, const std::optional<T>& number) {
  if (number) Append(words, option, *number);
}

inline void AppendPairs(Words& words, const char* option, const NamedValues& pairs) {
  if (pairs.empty()) return;
  Append(words, option, pairs.size());
  for (const auto& [name, value] : pairs) Append(words, name, value);
}

inline void AppendList(Words& words, const char* option, std::span<const std::string> names) {
  if (names.empty()) return;
  Append(words, option, names.size());
  words.insert(words.end(), names.begin(), names.end());
}

}  // namespace client_library
}  // namespace cloakroom
