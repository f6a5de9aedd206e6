#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "store/base/coding.h"

namespace cloakroom {

/// The encoding of a field or meta value, whose first byte is a type code. Common values are
/// stored compactly: numbers, times and hex ids in about half their length, words and base64url
/// tokens in three quarters. A value must read back exactly as written, so only canonical forms
/// get a compact encoding.
///
///   0 .. 63      that many bytes, as they are
///   64 .. 127    code - 60 characters of letters, digits, - and _, in six bits each
///   128 .. 159   code - 127 bytes, each two lower-case hex digits
///   160 .. 199   code - 156 characters of lower-case text and punctuation, in six bits each
///   200 .. 208   code - 200 bytes of a decimal integer, little-endian, without leading zeros
///   209 .. 217   code - 209 bytes of the integer -1 - n, for a negative n
///   218          16 bytes of a UUID: hex digits in groups of 8-4-4-4-12
///   219 .. 221   size varint, then a longer text in the form of 64, 160 or 128
///   254          no value: the field was deleted
///   255          size varint, then that many bytes as they are
inline constexpr uint8_t kDeletedCode = 254;

/// The maximum ratio of a value's text size to its stored size.
inline constexpr size_t kTextPerStoredMax = 3;

/// A buffer for decoding a compact value. Longer texts are stored verbatim.
using SessionText = std::array<char, 256>;

/// Encodes `text` at `out`, which needs TextBytesMax(size) bytes, and returns the end.
[[nodiscard]] char* PutText(char* out, std::string_view text);
[[nodiscard]] constexpr size_t TextBytesMax(size_t chars) {
  return 1 + kVarintBytesMax + chars + sizeof(uint64_t);  // the last bytes are written as a word
}

/// How many bytes PutText writes for `text`.
[[nodiscard]] size_t StoredSize(std::string_view text);

/// A view of one stored value: the output of PutText, or kDeletedCode.
class StoredText {
 public:
  /// The value that begins at `at`. O(1).
  explicit StoredText(const char* at);

  /// Validates untrusted bytes. Returns the size of the value at `at` including its code, or 0
  /// if there is no well-formed value before `end`.
  [[nodiscard]] static size_t CheckedSize(const char* at, const char* end);

  [[nodiscard]] bool deleted() const { return code_ == kDeletedCode; }
  /// The whole stored form, with its code.
  [[nodiscard]] std::string_view bytes() const { return bytes_; }
  /// The length of the value's text. O(1).
  [[nodiscard]] size_t TextSize() const;
  /// The value's text. The view points into the stored form, or into `buffer`.
  [[nodiscard]] std::string_view Text(SessionText& buffer) const;

 private:
  [[nodiscard]] const char* data() const { return bytes_.end() - data_size_; }

  uint8_t code_;
  uint32_t count_ = 0;      // the character or byte count that the code specifies
  uint32_t data_size_ = 0;  // bytes after the code and the count
  std::string_view bytes_;
};

}  // namespace cloakroom
