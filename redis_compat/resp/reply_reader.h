#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"

namespace cloakroom {

/// The types of RESP2 and RESP3, by their first bytes.
enum class ReplyKind : char {
  kIncomplete,  // the input ends within the token
  kMalformed,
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
  kAttributes = '|',  // a map that annotates the value after it
};

[[nodiscard]] constexpr bool IsAggregate(ReplyKind kind) {
  using enum ReplyKind;
  return kind == kArray || kind == kSet || kind == kPush || kind == kMap || kind == kAttributes;
}

/// A scalar, or the header of an aggregate, whose elements are the tokens that follow.
struct ReplyToken {
  ReplyKind kind = ReplyKind::kIncomplete;
  std::string_view text{};  // of a scalar; points into the input
  int64_t number = 0;       // an integer's value; elements, two for each pair; -1 for RESP2's nil

  [[nodiscard]] bool ok() const { return kind > ReplyKind::kMalformed; }
  [[nodiscard]] bool is_error() const { return kind == ReplyKind::kError; }
};

/// Reads the first token of `input`, and removes it there if it is ok(). Does not allocate.
[[nodiscard]] ReplyToken TakeReplyToken(std::string_view& input);
[[nodiscard]] inline ReplyToken FirstToken(std::string_view reply) { return TakeReplyToken(reply); }
/// The texts of all scalars, at any depth, in order. That of nil is empty.
[[nodiscard]] std::vector<std::string_view> ScalarsOf(std::string_view reply);
/// The text of the token after the first scalar `name`, at any depth. Empty if there is none.
[[nodiscard]] std::string_view ScalarAfter(std::string_view reply, std::string_view name);
/// The elements of an aggregate, still encoded. A scalar has none.
[[nodiscard]] std::vector<std::string_view> EncodedElements(std::string_view reply);

/// A whole reply that owns its text.
struct ReplyTree {
  ReplyKind kind = ReplyKind::kNil;
  std::string text{};                 // of a boolean: "true" or "false"
  std::vector<ReplyTree> elements{};  // of a map: each name, followed by its value

  [[nodiscard]] bool is_error() const { return kind == ReplyKind::kError; }
  [[nodiscard]] bool is_aggregate() const { return IsAggregate(kind); }
  /// The text as an integer, or 0.
  [[nodiscard]] int64_t Number() const;
  /// The value of `name` in a map or in a flat array of pairs, or nil.
  [[nodiscard]] const ReplyTree& operator[](std::string_view name) const;
};

/// Parses one whole reply, whose end ReplyScanner has found. Attributes are left out.
///   errors  kUnavailable  the bytes are malformed, or nested more than 1000 deep
[[nodiscard]] Result<ReplyTree> ParseReplyTree(std::string_view bytes);

}  // namespace cloakroom
