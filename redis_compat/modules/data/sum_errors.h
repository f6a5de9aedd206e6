#pragma once

#include <string_view>
#include <utility>

#include "store/base/result.h"

namespace cloakroom {

/// Redis's error texts for a failed INCR or similar command.
struct SumErrors {
  std::string_view not_a_number;  // for kInvalid: the stored value is not a number
  std::string_view too_large;     // for kOutOfRange
};

inline constexpr SumErrors kIntegerErrors = {"value is not an integer or out of range",
                                             "increment or decrement would overflow"};
inline constexpr SumErrors kFloatErrors = {"value is not a valid float",
                                           "increment would produce NaN or Infinity"};
inline constexpr SumErrors kFieldIntegerErrors = {"hash value is not an integer",
                                                  "increment or decrement would overflow"};
inline constexpr SumErrors kFieldFloatErrors = {"hash value is not a float",
                                                "increment would produce NaN or Infinity"};

/// Returns `sum`, with any error text replaced by Redis's.
template <class T>
[[nodiscard]] Result<T> WithRedisError(Result<T> sum, const SumErrors& errors) {
  if (sum) [[likely]]
    return sum;
  const Code code = sum.error().code;
  return Fail(code, code == Code::kOutOfRange ? errors.too_large : errors.not_a_number);
}

}  // namespace cloakroom
