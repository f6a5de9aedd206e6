#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"

namespace cloakroom {

/// The RESP2 and RESP3 types. Each value is the type's first byte on the wire.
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

/// A scalar, or the header of an aggregate whose elements follow as further tokens.
struct ReplyToken {
  ReplyKind kind = ReplyKind::kIncomplete;
  std::string_view text{};  // a scalar's text; points into the input
  int64_t number = 0;       // integer value, or element count (2 per pair); -1: RESP2 nil

  [[nodiscard]] bool ok() const { return kind > ReplyKind::kMalformed; }
  [[nodiscard]] bool is_error() const { return kind == ReplyKind::kError; }
};

/// Parses the first token of `input`, and consumes it if it is ok(). Does not allocate.
[[nodiscard]] ReplyToken TakeReplyToken(std::string_view& input);
[[nodiscard]] inline ReplyToken FirstToken(std::string_view reply) { return TakeReplyToken(reply); }
/// Returns the text of every scalar, at any depth, in order. Nil yields an empty string.
[[nodiscard]] std::vector<std::string_view> ScalarsOf(std::string_view reply);
/// Returns the text of the token after the first scalar equal to `name`, at any depth, or "".
[[nodiscard]] std::string_view ScalarAfter(std::string_view reply, std::string_view name);
/// Returns an aggregate's elements, still encoded. Empty for a scalar.
[[nodiscard]] std::vector<std::string_view> EncodedElements(std::string_view reply);
/// Returns the value of an INFO field, or an empty string if the field is missing.
[[nodiscard]] std::string_view InfoField(std::string_view info, std::string_view name);

/// A fully parsed reply that owns its text.
struct ReplyTree {
  ReplyKind kind = ReplyKind::kNil;
  std::string text{};                 // "true" or "false" for a boolean
  std::vector<ReplyTree> elements{};  // for a map, alternating names and values

  [[nodiscard]] bool is_error() const { return kind == ReplyKind::kError; }
  [[nodiscard]] bool is_aggregate() const { return IsAggregate(kind); }
  /// Returns the text as an integer, or 0 if it is not one.
  [[nodiscard]] int64_t Number() const;
  /// Looks up `name` in a map or a flat array of pairs. Returns nil if it is missing.
  [[nodiscard]] const ReplyTree& operator[](std::string_view name) const;
};

/// Parses one complete reply, as delimited by ReplyScanner. Drops attributes.
///   errors  kUnavailable  the bytes are malformed, or nested more than 1000 deep
[[nodiscard]] Result<ReplyTree> ParseReplyTree(std::string_view bytes);

}  // namespace cloakroom
