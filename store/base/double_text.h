#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace cloakroom {

enum class DoubleStyle : uint8_t {
  kShort,     // as since Redis 7.2: "0.1", and whole numbers up to 2^62 without an exponent
  k17Digits,  // as in Redis 7.0 (%.17g): "0.10000000000000001", "1e+17"
};

/// Formats a double. In both styles, parsing the text yields the same value.
class DoubleText {
 public:
  DoubleText(double value, DoubleStyle style);
  [[nodiscard]] std::string_view view() const { return {text_, size_}; }

 private:
  char text_[32];
  size_t size_;
};

}  // namespace cloakroom
