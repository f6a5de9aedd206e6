#pragma once

#include <fmt/core.h>

#include <string>
#include <string_view>
#include <utility>

#include "store/base/result_type.h"  // IWYU pragma: export

namespace cloakroom {

/// Builds a failed Result: return Fail(Code::kOutOfRange, "IDLE {} s, ...", n);
template <typename... Args>
[[nodiscard]] tl::unexpected<Error> Fail(Code code, fmt::format_string<Args...> format,
                                         Args&&... args) {
  return tl::unexpected<Error>(Error{code, fmt::format(format, std::forward<Args>(args)...)});
}

/// Builds a failed Result from a preformatted message.
[[nodiscard]] inline tl::unexpected<Error> Fail(Code code, std::string_view message) {
  return tl::unexpected<Error>(Error{code, std::string(message)});
}

}  // namespace cloakroom

#define CLOAKROOM_CONCAT_(a, b) a##b
#define CLOAKROOM_CONCAT(a, b) CLOAKROOM_CONCAT_(a, b)
#define CLOAKROOM_TRY_(temp, declaration, ...)                          \
  auto&& temp = (__VA_ARGS__);                                          \
  if (!temp) [[unlikely]]                                               \
    return tl::unexpected<::cloakroom::Error>(std::move(temp).error()); \
  declaration = *std::forward<decltype(temp)>(temp)

/// TRY(const int64_t n, args.Integer(1)) assigns the value to n, or returns the error.
#define TRY(declaration, ...) \
  CLOAKROOM_TRY_(CLOAKROOM_CONCAT(try_result_, __COUNTER__), declaration, __VA_ARGS__)

/// TRY_VOID(Check(x)) returns the error if a Result<void> has failed.
#define TRY_VOID(...)                                                                \
  do {                                                                               \
    if (auto&& try_void_result = (__VA_ARGS__); !try_void_result) [[unlikely]]       \
      return tl::unexpected<::cloakroom::Error>(std::move(try_void_result).error()); \
  } while (false)
