#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "redis_compat/resp/reply_reader.h"
#include "store/base/time.h"

namespace cloakroom {

enum class ReplyForm : uint8_t {
  kRaw,       // plain bytes, one line per element; nil is an empty line
  kQuoted,    // like redis-cli on a terminal: quoted strings, numbered and indented elements
  kTerminal,  // like kQuoted, but keeps UTF-8, adds dates to times, and escapes control codes
  kJson,      // one line of ASCII
};

/// Formats a reply, ending in a newline. kTerminal uses `now`, a Unix time.
[[nodiscard]] std::string ReplyText(const ReplyTree& reply, ReplyForm form, TimeMs now = 0);

/// Returns `arg` as one would type it at the prompt: in quotes only if it needs them.
[[nodiscard]] std::string AsTyped(std::string_view arg);

/// Marks a session or user reply and its nested aggregates as maps, which RESP2 flattens.
[[nodiscard]] ReplyTree WithMaps(ReplyTree reply);

}  // namespace cloakroom
