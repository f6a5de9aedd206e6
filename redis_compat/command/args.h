#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "store/base/number.h"  // ParseInteger, for handlers
#include "store/base/result.h"

namespace cloakroom {

/// The words of one command, with its name first. The bytes belong to the read buffer, and last as
/// long as the turn.
class Args {
 public:
  Args() = default;
  explicit Args(std::span<const std::string_view> words) : words_(words) {}

  [[nodiscard]] size_t size() const { return words_.size(); }
  [[nodiscard]] std::string_view operator[](size_t i) const { return words_[i]; }
  [[nodiscard]] std::span<const std::string_view> words() const { return words_; }
  [[nodiscard]] std::span<const std::string_view> From(size_t i) const { return words_.subspan(i); }

  /// Word `i` as a signed 64-bit integer in Redis's strict form: no blanks, no +, no leading 0.
  ///   errors  kInvalid  "value is not an integer or out of range"
  [[nodiscard]] Result<int64_t> Integer(size_t i) const;
  /// Word `i` as an integer.
  ///   errors  kInvalid  `message`
  [[nodiscard]] Result<int64_t> Integer(size_t i, std::string_view message) const;

  /// Whether word `i` is `word`, which is in upper case. Case does not matter in word `i`.
  [[nodiscard]] bool Is(size_t i, std::string_view word) const;
  /// Whether Is holds for any word from `first` on.
  [[nodiscard]] bool Has(size_t first, std::string_view word) const;

 private:
  std::span<const std::string_view> words_;
};

/// Compares two strings, and ignores the case of ASCII letters.
[[nodiscard]] bool EqualsIgnoreCase(std::string_view a, std::string_view b);

}  // namespace cloakroom
