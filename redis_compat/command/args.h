#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "store/base/number.h"  // ParseInteger, for handlers
#include "store/base/result.h"

namespace cloakroom {

/// The arguments of one command, with its name at index 0. They point into the read buffer and are
/// valid until the end of the event-loop iteration.
class Args {
 public:
  Args() = default;
  explicit Args(std::span<const std::string_view> words) : words_(words) {}

  [[nodiscard]] size_t size() const { return words_.size(); }
  [[nodiscard]] std::string_view operator[](size_t i) const { return words_[i]; }
  [[nodiscard]] std::span<const std::string_view> words() const { return words_; }
  [[nodiscard]] std::span<const std::string_view> From(size_t i) const { return words_.subspan(i); }

  /// Parses argument `i` as a 64-bit integer in Redis's strict form: no spaces, + or leading 0.
  ///   errors  kInvalid  "value is not an integer or out of range"
  [[nodiscard]] Result<int64_t> Integer(size_t i) const;
  /// Like Integer(i), but fails with `message`.
  [[nodiscard]] Result<int64_t> Integer(size_t i, std::string_view message) const;

  /// Whether argument `i` equals `word`, ignoring case. `word` must be in upper case.
  [[nodiscard]] bool Is(size_t i, std::string_view word) const;
  /// Whether any argument from index `first` on equals `word`, as Is compares them.
  [[nodiscard]] bool Has(size_t first, std::string_view word) const;

 private:
  std::span<const std::string_view> words_;
};

/// Compares two strings, ignoring the case of ASCII letters.
[[nodiscard]] bool EqualsIgnoreCase(std::string_view a, std::string_view b);

}  // namespace cloakroom
