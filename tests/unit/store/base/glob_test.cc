#include "store/base/text/glob.h"

#include <fnmatch.h>
#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "tests/support/seeded_random.h"

namespace cloakroom {
namespace {

struct GlobCase {
  std::string_view pattern;
  std::string_view text;
  bool match;
};

// Covers the edge cases of Redis patterns: an unclosed bracket extends to the end of the pattern, a
// trailing backslash is literal, and ranges may be reversed.
TEST(GlobTest, GlobPatternsMatchAsInRedis) {
  constexpr GlobCase kCases[] = {
      {"*", "", false},
      {"**", "", false},
      {"", "", true},
      {"", "a", false},
      {"a*c", "abbc", true},
      {"a*c", "abbd", false},
      {"a**c", "ac", true},
      {"?", "", false},
      {"?", "x", true},
      {"h?llo", "hello", true},
      {"h[ae]llo", "hallo", true},
      {"h[ae]llo", "hillo", false},
      {"h[^e]llo", "hello", false},
      {"h[^e]llo", "hallo", true},
      {"h[a-c]", "hb", true},
      {"h[c-a]", "hb", true},
      {"h[a-c]", "hd", false},
      {"[abc", "a", true},
      {"[abc", "d", false},
      {"\\*", "*", true},
      {"\\*", "a", false},
      {"a\\", "a\\", true},
      {"[\\]]", "]", true},
      {"[", "", false},
      {"*[^a]", "ba", false},
      {"*a*b*c*", "xxaxxbxxcxx", true},
  };
  for (const GlobCase& c : kCases)
    EXPECT_EQ(Glob(c.pattern).Matches(c.text), c.match) << c.pattern << " on " << c.text;
}

TEST(GlobTest, WildcardsMatchBytesOrCodePoints) {
  EXPECT_TRUE(Glob("*[\x80-\xff]?*").Matches("a\u00f6"));
  EXPECT_TRUE(Glob(U"*[^a-\u03b1]?\U0010FFFF*").Matches(U"a\u03b2\u20ac\U0010FFFF"));
  EXPECT_FALSE(Glob(U"*[^a-\u03b1]?\U0010FFFF*").Matches(U"a\u03b1\u20ac\U0010FFFF"));
}

// Each text is derived from its pattern, so that even long patterns match or nearly match.
TEST(GlobTest, GlobAgreesWithFnmatchOnRandomPatterns) {
  constexpr std::string_view kElements[] = {"a", "b", "a", "?", "[ab]", "[^b]", "[a-ca]"};
  SeededRandom random(1);
  for (int round = 0; round < 5000; ++round) {
    std::string pattern = round % 3 == 0 ? "" : "*";
    std::string text = "a";
    const uint64_t size = 1 + random.Below(round % 4 == 0 ? 200 : 10);
    for (uint64_t i = 0; i < size; ++i) {
      const std::string_view element = kElements[random.Below(round % 5 == 0 ? 3 : 7)];
      pattern += element;
      text += (element == "b") != (random.Below(2 * size) == 0) ? 'b' : 'a';
      if (random.Below(size) > 1) continue;
      pattern += '*';
      text += text.substr(random.Below(text.size()), random.Below(8));
    }
    ASSERT_EQ(Glob(pattern).Matches(text), fnmatch(pattern.c_str(), text.c_str(), 0) == 0)
        << pattern << " on " << text;
  }
}

// A backtracking matcher would take an hour on inputs of this size.
TEST(GlobTest, GlobMatchesLongTextsInLinearTime) {
  const std::string text(size_t{4} << 20, 'a');
  const std::string part(200'000, 'a');
  for (const std::string& pattern :
       {"*" + part + "b*", "*" + part + "b", "*[" + part + "]b*", std::string(200'000, '*') + "b*"})
    EXPECT_FALSE(Glob::Parse(pattern)->Matches(text));
}

TEST(GlobTest, GlobRejectsOverlyLongPatterns) {
  const std::string wildcards(Glob::kWildcardPartMax, '?');
  EXPECT_TRUE(Glob::Parse("a" + wildcards + "*" + wildcards + "*a" + wildcards));
  EXPECT_EQ(Glob::Parse("*a" + wildcards + "*").error().message,
            "the pattern has 1025 characters between two stars, must be at most 1024 with ? or [");
  EXPECT_EQ(Glob::Parse(std::string(Glob::kBytesMax + 1, 'a')).error().code, Code::kOutOfRange);
}

}  // namespace
}  // namespace cloakroom
