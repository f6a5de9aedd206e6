#pragma once

#include <span>
#include <string>
#include <string_view>

#include "store/base/result.h"

namespace cloakroom {

/// Appends `error` as a reply: "-WORD message\r\n". Line breaks in the message become spaces,
/// because it may quote client input, which could otherwise forge a reply.
void AppendError(std::string& out, const Error& error);

/// `error` as text, "WORD message": the line of AppendError without the dash and CRLF.
[[nodiscard]] std::string ErrorLine(const Error& error);

/// The prefix of the error that `reply` starts with, such as "WRONGTYPE", by which INFO errorstats
/// counts errors. Empty if `reply` is not an error.
[[nodiscard]] std::string_view ErrorPrefixOf(std::string_view reply);

/// The error prefixes that the server itself uses, in order. Scripts can send others.
[[nodiscard]] std::span<const std::string_view> OwnErrorPrefixes();

}  // namespace cloakroom
