#include "redis_compat/config/config_text.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace cloakroom {
namespace {

TEST(SplitWordsTest, QuotesAndEscapes) {
  using Words = std::vector<std::string>;
  EXPECT_EQ(SplitArgs(""), Words{});
  EXPECT_EQ(SplitArgs("  a\tb "), (Words{"a", "b"}));
  EXPECT_EQ(SplitArgs("\"\" ''"), (Words{"", ""}));
  EXPECT_EQ(SplitArgs(R"("a\"b\x41\n" 'c\'d\n')"), (Words{"a\"bA\n", "c'd\\n"}));
  EXPECT_EQ(SplitArgs("a\"b\""), (Words{"ab"}));
  EXPECT_EQ(SplitArgs("\"a\"b"), std::nullopt) << "a closing quote ends a word";
  EXPECT_EQ(SplitArgs("'a"), std::nullopt);
  EXPECT_EQ(SplitArgs("\"a\\\""), std::nullopt);
}

}  // namespace
}  // namespace cloakroom
