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

using ArgList = std::vector<std::string>;

template <typename... Parts>
void Append(ArgList& args, const Parts&... parts) {
  const auto append = [&](const auto& part) {
    if constexpr (std::is_integral_v<std::decay_t<decltype(part)>>) {
      args.push_back(std::to_string(part));
    } else {
      args.emplace_back(part);
    }
  };
  (append(parts), ...);
}

template <typename... Parts>
ArgList ArgsOf(const Parts&... parts) {
  ArgList args;
  Append(args, parts...);
  return args;
}

template <typename T>
void AppendNumber(ArgList& args, const char* option, const std::optional<T>& number) {
  if (number) Append(args, option, *number);
}

inline void AppendPairs(ArgList& args, const char* option, const NamedValues& pairs) {
  if (pairs.empty()) return;
  Append(args, option, pairs.size());
  for (const auto& [name, value] : pairs) Append(args, name, value);
}

inline void AppendList(ArgList& args, const char* option, std::span<const std::string> names) {
  if (names.empty()) return;
  Append(args, option, names.size());
  args.insert(args.end(), names.begin(), names.end());
}

}  // namespace client_library
}  // namespace cloakroom
