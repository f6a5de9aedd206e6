#include "redis_compat/command/args.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace cloakroom {
namespace {

TEST(ArgsTest, WordsCompareWithoutCase) {
  const std::vector<std::string_view> words = {"SET", "k", "v", "eX", "10"};
  const Args args(words);
  EXPECT_TRUE(args.Is(3, "EX"));
  EXPECT_FALSE(args.Is(3, "PX"));
  EXPECT_FALSE(args.Is(3, "EXAT"));
  EXPECT_EQ(args.From(3).size(), 2U);
}

// The comparison takes eight characters at once. It must give the same result as one by one, for
// every pair of characters at every place of a word.
TEST(ArgsTest, OnlyLettersHaveACase) {
  const auto fold = [](int c) { return c >= 'A' && c <= 'Z' ? c + 'a' - 'A' : c; };
  for (const size_t size : {3, 8, 9, 16, 19}) {
    for (size_t at = 0; at < size; ++at) {
      for (int a = 0; a < 256; ++a) {
        for (int b = 0; b < 256; ++b) {
          std::string one(size, 'x');
          std::string other(size, 'X');
          one[at] = static_cast<char>(a);
          other[at] = static_cast<char>(b);
          ASSERT_EQ(EqualsIgnoreCase(one, other), fold(a) == fold(b))
              << a << " and " << b << " at " << at << " of " << size;
        }
      }
    }
  }
  EXPECT_TRUE(EqualsIgnoreCase("", ""));
  EXPECT_FALSE(EqualsIgnoreCase("12345678", "123456789"));
}

// Clients compare the text of this error.
TEST(ArgsTest, AnInvalidIntegerGetsTheErrorOfRedis) {
  const std::vector<std::string_view> words = {"x", "12", "1 2", "+1", "99999999999999999999"};
  const Args args(words);
  EXPECT_EQ(args.Integer(1).value(), 12);
  for (const size_t i : {2, 3, 4}) {
    const Result<int64_t> number = args.Integer(i);
    ASSERT_FALSE(number.has_value()) << words[i];
    EXPECT_EQ(number.error().message, "value is not an integer or out of range");
  }
  EXPECT_EQ(args.Integer(2, "own words").error().message, "own words");
}

}  // namespace
}  // namespace cloakroom
