#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "store/base/result.h"

namespace cloakroom {

/// The next token of a Redis's replies: a simple reply, or the header of an array. The elements of
/// an array are tokens of their own.
struct ReplyToken {
  char kind = 0;          // + - : $ *, or 0: the token is incomplete
  std::string_view text;  // for + - and $
  int64_t number = 0;     // for : and *; for $ -1 if it is nil
  size_t size_bytes = 0;  // length of the token in the input

  [[nodiscard]] bool error() const { return kind == '-'; }
};

/// Parses the token at the front of `input`. The token points into the input.
///   errors  kInvalid  the input is no reply
[[nodiscard]] Result<ReplyToken> ReadReplyToken(std::string_view input);

}  // namespace cloakroom
