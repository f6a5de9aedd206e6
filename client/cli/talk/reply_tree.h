#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"

namespace cloakroom {

/// A reply in RESP2 or RESP3. The hiredis of Debian 12 reads only RESP2, nested 7 deep.
struct ReplyTree {
  /// The values are the protocol's first bytes.
  enum class Kind : char {
    kNil = '_',
    kStatus = '+',
    kError = '-',
    kString = '$',
    kVerbatim = '=',
    kInteger = ':',
    kDouble = ',',
    kBigNumber = '(',
    kBoolean = '#',
    kArray = '*',
    kSet = '~',
    kPush = '>',
    kMap = '%',
  };

  Kind kind = Kind::kNil;
  std::string text{};                 // of a boolean: "true" or "false"
  std::vector<ReplyTree> elements{};  // of a map: each name, followed by its value

  [[nodiscard]] bool is_error() const { return kind == Kind::kError; }
  [[nodiscard]] bool is_aggregate() const {
    return kind == Kind::kArray || kind == Kind::kSet || kind == Kind::kPush || kind == Kind::kMap;
  }
  /// The text as an integer, or 0.
  [[nodiscard]] int64_t Number() const;
  /// The value of `name` in a map or in a flat array of pairs, or nil.
  [[nodiscard]] const ReplyTree& operator[](std::string_view name) const;
};

/// Parses one whole reply, whose end ReplyScanner has found. Attributes are left out.
///   errors  kUnavailable  the bytes are malformed, or nested more than 1000 deep
[[nodiscard]] Result<ReplyTree> ParseReplyTree(std::string_view bytes);

}  // namespace cloakroom
