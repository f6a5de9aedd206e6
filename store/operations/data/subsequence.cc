#include "store/operations/data/subsequence.h"

#include <algorithm>
#include <array>

namespace cloakroom {
namespace {

constexpr size_t kLimbBits = 64;

/// The dynamic programming table for the longest common subsequence, with one bit per cell. Row i
/// covers the first i bytes of `first`. Its bit j is 0 if byte j of `second` lengthens the
/// subsequence. Each row is computed from the previous one by addition, 64 cells at a time.
class Steps {
 public:
  Steps(std::string_view first, std::string_view second)
      : words_((second.size() + kLimbBits - 1) / kLimbBits),
        rows_((first.size() + 1) * words_, ~uint64_t{0}) {
    // For each byte of `first`, a bitmap of its positions in `second`.
    std::array<std::vector<uint64_t>, 256> places;
    for (const char c : first) places[static_cast<uint8_t>(c)].resize(words_);
    for (size_t j = 0; j < second.size(); ++j)
      if (auto& of_byte = places[static_cast<uint8_t>(second[j])]; !of_byte.empty())
        of_byte[j / kLimbBits] |= uint64_t{1} << j % kLimbBits;
    for (size_t i = 0; i < first.size(); ++i) {
      const std::vector<uint64_t>& equal = places[static_cast<uint8_t>(first[i])];
      uint64_t carry = 0;
      for (size_t w = 0; w < words_; ++w) {
        const uint64_t before = rows_[i * words_ + w];
        const uint64_t partial = before + (before & equal[w]);
        const uint64_t sum = partial + carry;
        carry = partial < before || sum < partial ? 1 : 0;
        rows_[(i + 1) * words_ + w] = sum | (before & ~equal[w]);
      }
    }
  }

  [[nodiscard]] bool Lengthens(size_t row, size_t j) const {
    return (rows_[row * words_ + j / kLimbBits] >> j % kLimbBits & 1) == 0;
  }

 private:
  size_t words_;
  std::vector<uint64_t> rows_;
};

}  // namespace

Result<std::vector<CommonRun>> LongestCommonSubsequence(std::string_view first,
                                                        std::string_view second) {
  std::vector<CommonRun> runs;
  if (first.empty() || second.empty()) return runs;
  if (std::max(first.size(), second.size()) > kSubsequenceBytesMax ||
      first.size() * second.size() > kSubsequenceProductMax)
    return Fail(Code::kOutOfRange,
                "Strings of {} and {} bytes are too long for LCS: each may have {} bytes, and the "
                "product of their lengths may be {}",
                first.size(), second.size(), kSubsequenceBytesMax, kSubsequenceProductMax);
  const Steps steps(first, second);
  for (size_t i = first.size(), j = second.size(); i > 0 && j > 0;) {
    if (first[i - 1] != second[j - 1]) {
      --(steps.Lengthens(i, j - 1) ? i : j);
      continue;
    }
    const bool goes_on = !runs.empty() && runs.back().in_first == i && runs.back().in_second == j;
    if (!goes_on) runs.emplace_back();
    runs.back() = {--i, --j, runs.back().size + 1};
  }
  return runs;
}

}  // namespace cloakroom
