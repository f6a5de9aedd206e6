#include "store/operations/data/bitmap.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include "store/operations/data/subsequence.h"

namespace cloakroom {
namespace {

using namespace std::string_view_literals;

// Counting and finding take 64 bits at a time where they can. Every range must give what single
// bits give.
TEST(BitmapTest, WordsAgreeWithSingleBits) {
  const std::string value = std::string(9, '\0') + "\x10" + std::string(10, '\xff') + "\xfe";
  for (uint64_t begin = 0; begin <= value.size() * 8; ++begin) {
    uint64_t count = 0;
    std::optional<uint64_t> first[2];
    for (uint64_t end = begin; end <= value.size() * 8; ++end) {
      ASSERT_EQ(CountBits(value, {begin, end}), count) << begin << " " << end;
      ASSERT_EQ(FindBit(value, {begin, end}, false), first[0]) << begin << " " << end;
      ASSERT_EQ(FindBit(value, {begin, end}, true), first[1]) << begin << " " << end;
      const size_t bit = BitAt(value, end) ? 1 : 0;
      count += bit;
      if (!first[bit]) first[bit] = end;
    }
  }
}

TEST(BitmapTest, BlocksAgreeWithSingleBytes) {
  std::mt19937 random(1);
  for (size_t size = 1; size < 1300; size += 1 + random() % 9) {
    std::string left(size, '\0');
    std::string right = left;
    std::string both = left, either = left, one = left, only_left = left;
    uint64_t count = 0;
    for (size_t i = 0; i < size; ++i) {
      left[i] = static_cast<char>(random());
      right[i] = static_cast<char>(random());
      both[i] = static_cast<char>(left[i] & right[i]);
      either[i] = static_cast<char>(left[i] | right[i]);
      one[i] = static_cast<char>(left[i] ^ right[i]);
      only_left[i] = static_cast<char>(left[i] & ~right[i]);
      for (uint64_t bit = 0; bit < 8; ++bit) count += BitAt(left, 8 * i + bit) ? 1 : 0;
    }
    const std::string_view values[] = {left, right};
    ASSERT_EQ(CountBits(left, {0, 8 * size}), count);
    ASSERT_EQ(CombineBits(BitOperation::kAnd, values), both);
    ASSERT_EQ(CombineBits(BitOperation::kOr, values), either);
    ASSERT_EQ(CombineBits(BitOperation::kXor, values), one);
    ASSERT_EQ(CombineBits(BitOperation::kOne, values), one);
    ASSERT_EQ(CombineBits(BitOperation::kOnlyFirst, values), only_left);
    for (const bool bit : {false, true}) {
      std::string value(1300, bit ? '\0' : '\xff');
      value[size] = static_cast<char>(value[size] ^ 0x10);
      ASSERT_EQ(FindBit(value, {1, 8 * value.size()}, bit), 8 * size + 3);
      ASSERT_EQ(FindBit(value, {1, 8 * size + 3}, bit), std::nullopt);
    }
  }
}

TEST(BitmapTest, ShorterValuesCountAsZeros) {
  const std::string_view values[] = {"\xf0\x0f", "\xcc", "\xaa\x03\x01"};
  EXPECT_EQ(CombineBits(BitOperation::kAnd, values), "\x80\0\0"sv);
  EXPECT_EQ(CombineBits(BitOperation::kOr, values), "\xfe\x0f\x01");
  EXPECT_EQ(CombineBits(BitOperation::kXor, values), "\x96\x0c\x01");
  EXPECT_EQ(CombineBits(BitOperation::kOnlyFirst, values), "\x10\x0c\0"sv);
  EXPECT_EQ(CombineBits(BitOperation::kOnlyOthers, values), "\x0e\0\x01"sv);
  EXPECT_EQ(CombineBits(BitOperation::kFirstAndOther, values), "\xe0\x03\0"sv);
  EXPECT_EQ(CombineBits(BitOperation::kOne, values), "\x16\x0c\x01");
}

size_t PlainLength(std::string_view first, std::string_view second) {
  std::vector<size_t> row(second.size() + 1);
  for (const char c : first) {
    const std::vector<size_t> above = row;
    for (size_t j = 0; j < second.size(); ++j)
      row[j + 1] = c == second[j] ? above[j] + 1 : std::max(row[j], above[j + 1]);
  }
  return row.back();
}

// The strings are longer than 64 bytes, so that carries cross words.
TEST(SubsequenceTest, IsCommonAndAsLongAsThePlainTableSays) {
  std::mt19937 random(1);
  for (int round = 0; round < 200; ++round) {
    std::string texts[2];
    for (std::string& text : texts)
      for (auto left = random() % 200; left > 0; --left)
        text += static_cast<char>('a' + random() % static_cast<unsigned>(2 + round % 20));
    const auto runs = LongestCommonSubsequence(texts[0], texts[1]);
    ASSERT_TRUE(runs);
    size_t length = 0;
    for (const CommonRun& run : *runs) {
      ASSERT_EQ(texts[0].substr(run.in_first, run.size), texts[1].substr(run.in_second, run.size));
      length += run.size;
    }
    ASSERT_EQ(length, PlainLength(texts[0], texts[1])) << round;
  }
}

TEST(SubsequenceTest, RefusesWhatWouldTakeLong) {
  const std::string longest(kSubsequenceBytesMax, 'a');
  const std::string shorter(kSubsequenceProductMax / kSubsequenceBytesMax, 'a');
  EXPECT_TRUE(LongestCommonSubsequence(longest, shorter));
  EXPECT_FALSE(LongestCommonSubsequence(longest, shorter + "a"));
  EXPECT_FALSE(LongestCommonSubsequence(longest + "a", "a"));
}

}  // namespace
}  // namespace cloakroom
