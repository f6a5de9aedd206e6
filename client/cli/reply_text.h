#pragma once

#include <hiredis/hiredis.h>

#include <string>

namespace cloakroom {

/// Formats a reply for people, as redis-cli does on a terminal: strings are quoted, and elements
/// are numbered and indented. Ends with a line feed.
[[nodiscard]] std::string ReplyForPeople(const redisReply& reply);

/// Formats a reply for programs: plain bytes, and a line for each element. nil is an empty line.
/// Ends with a line feed.
[[nodiscard]] std::string ReplyForPrograms(const redisReply& reply);

}  // namespace cloakroom
