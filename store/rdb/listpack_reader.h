#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "store/base/put.h"
#include "store/base/result.h"
#include "store/rdb/compact_integer.h"

namespace cloakroom {

/// Reads the elements of an untrusted listpack (see compact_form.h), and checks every size and
/// count. An entry begins with one of these encodings:
///
///   0nnnnnnn            the number n                10nnnnnn            n bytes
///   110nnnnn nnnnnnnn   a number, high bits first   1110nnnn nnnnnnnn   n bytes
///   11110000 u32        that many bytes             11110001 .. 100     a number: 2, 3, 4, 8 B
class ListpackReader {
 public:
  explicit ListpackReader(std::string_view compact);

  /// Whether an element follows. False after an error.
  [[nodiscard]] bool more() const { return static_cast<uint8_t>(*at_) != kEnd; }
  /// Moves to the next element. Returns false at the end, and if the element is malformed.
  [[nodiscard]] bool Next() {
    const auto first = static_cast<uint8_t>(*at_);
    // Short entries, whose size takes one byte, are read here if they are valid.
    size_t bytes = 0;
    is_integer_ = first < 0x80 || first >= 0xC0;
    if (first < 0x80)
      bytes = 1;
    else if (first < 0xC0)
      bytes = 1 + (first & 0x3FU);
    else if (first < 0xE0)
      bytes = 2;
    else if (first > 0xF0 && first <= 0xF4)
      bytes = first == 0xF4 ? 9 : first - 0xF0U + 2;
    if (bytes == 0 || bytes + 1 >= static_cast<size_t>(end_ - at_) ||
        static_cast<uint8_t>(at_[bytes]) != bytes) [[unlikely]]
      return NextLong(bytes);
    entry_ = at_;
    data_ = {at_ + 1, bytes - 1};
    at_ += bytes + 1;
    ++count_;
    return true;
  }

  /// Whether the current element is stored as an integer.
  [[nodiscard]] bool is_integer() const { return is_integer_; }
  /// Precondition: is_integer().
  [[nodiscard]] int64_t integer() const {
    const auto first = static_cast<uint8_t>(*entry_);
    if (first < 0x80) return first;
    if (first >= 0xE0) return LoadSigned(data_);
    const int64_t bits = (first & 0x1F) << 8 | static_cast<uint8_t>(data_[0]);
    return bits < 4096 ? bits : bits - 8192;
  }
  /// The current element, an integer in decimal. Valid until the next call.
  [[nodiscard]] std::string_view Text() {
    return is_integer_ ? std::string_view(digits_, PutInteger(digits_, integer())) : data_;
  }

  /// Reads the remaining elements, and returns the listpack's first error.
  ///   errors  kInvalid  with the offset and what was expected
  [[nodiscard]] Result<void> Finish();

  static constexpr uint8_t kEnd = 0xFF;

 private:
  [[nodiscard]] bool NextLong(size_t short_bytes);
  bool Refuse(Error error);

  const char* const start_;
  const char* const end_;
  const char* at_;  // the next entry or the end mark; after an error, an end mark elsewhere
  const char* entry_ = nullptr;
  std::string_view data_;
  bool is_integer_ = false;
  uint64_t count_ = 0;
  std::optional<Error> error_;
  char digits_[kIntegerTextMax];
};

}  // namespace cloakroom
