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
  explicit Args(std::span<const std::string_view> args) : args_(args) {}

  [[nodiscard]] size_t size() const { return args_.size(); }
  [[nodiscard]] std::string_view operator[](size_t i) const { return args_[i]; }
  [[nodiscard]] std::span<const std::string_view> all() const { return args_; }
  [[nodiscard]] std::span<const std::string_view> From(size_t i) const { return args_.subspan(i); }

  /// Parses argument `i` as a 64-bit integer in Redis's strict form: no spaces, + or leading 0.
  ///   errors  kInvalid  "value is not an integer or out of range"
  [[nodiscard]] Result<int64_t> Integer(size_t i) const;
  /// Like Integer(i), but fails with `message`.
  [[nodiscard]] Result<int64_t> Integer(size_t i, std::string_view message) const;

  /// Whether argument `i` equals `arg`, ignoring case. `arg` must be in upper case.
  [[nodiscard]] bool Is(size_t i, std::string_view arg) const;
  /// Whether any argument from index `first` on equals `arg`, as Is compares them.
  [[nodiscard]] bool Has(size_t first, std::string_view arg) const;

 private:
  std::span<const std::string_view> args_;
};

/// Compares two strings, ignoring the case of ASCII letters.
[[nodiscard]] bool EqualsIgnoreCase(std::string_view a, std::string_view b);

}  // namespace cloakroom
