#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "store/base/result.h"

namespace cloakroom {

/// The limits of LongestCommonSubsequence: each length, and the product of both. Within them a
/// search takes a few milliseconds and at most 40 MB.
inline constexpr uint64_t kSubsequenceBytesMax = 1 << 20;
inline constexpr uint64_t kSubsequenceProductMax = 1 << 27;

/// A run of consecutive bytes that both strings contain.
struct CommonRun {
  size_t in_first = 0;
  size_t in_second = 0;
  size_t size = 0;

  friend bool operator==(const CommonRun&, const CommonRun&) = default;
};

/// A longest common subsequence of two strings, as runs from the last to the first. Ties are
/// broken as in Redis.
///   errors  kOutOfRange  the strings are beyond the limits above
///   cost    O(product of the lengths / 64)
[[nodiscard]] Result<std::vector<CommonRun>> LongestCommonSubsequence(std::string_view first,
                                                                      std::string_view second);

}  // namespace cloakroom
