#pragma once

#include <cstdint>
#include <string>

#include "redis_compat/resp/reply_reader.h"
#include "store/base/time.h"

namespace cloakroom {

enum class ReplyForm : uint8_t {
  kRaw,       // plain bytes, and a line for each element; nil is an empty line
  kQuoted,    // as redis-cli on a terminal: strings are quoted, elements numbered and indented
  kTerminal,  // kQuoted, with UTF-8 as it is, dates beside times, and no control characters
  kJson,      // one line of ASCII
};

/// Formats a reply, with a line feed at its end. `now` is the unix time, for kTerminal.
[[nodiscard]] std::string ReplyText(const ReplyTree& reply, ReplyForm form, TimeMs now = 0);

/// Marks a session or user, and the aggregates in it, as maps. RESP2 sends them as flat arrays.
[[nodiscard]] ReplyTree WithMaps(ReplyTree reply);

}  // namespace cloakroom
