#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/resp/reply_reader.h"

namespace cloakroom {

inline constexpr std::string_view kNil = "$-1\r\n";
inline constexpr std::string_view kOk = "+OK\r\n";

/// What tests of the families write and read of raw replies.

inline constexpr std::string_view kWrongType =
    "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n";
inline constexpr std::string_view kSyntax = "-ERR syntax error\r\n";

inline std::string Bulk(std::string_view text) {
  return "$" + std::to_string(text.size()) + "\r\n" + std::string(text) + "\r\n";
}

/// All bulk strings of a reply, however they are nested, in order.
inline std::vector<std::string> BulksIn(std::string_view reply) {
  std::vector<std::string> bulks;
  for (ReplyToken token; (token = TakeReplyToken(reply)).ok();)
    if (token.kind == ReplyKind::kString) bulks.emplace_back(token.text);
  return bulks;
}

}  // namespace cloakroom
