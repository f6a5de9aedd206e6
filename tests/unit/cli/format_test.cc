#include <gtest/gtest.h>

#include "client/cli/format/text_layout.h"
#include "client/cli/format/time_text.h"

namespace cloakroom {
namespace {

TEST(FormatTest, RelativeTimesAreRounded) {
  EXPECT_EQ(DescribeDistance(900, 0), "just now");
  EXPECT_EQ(DescribeDistance(0, 45'000), "45 s ago");
  EXPECT_EQ(DescribeDistance(1'799'000, 0), "in 30 min");
  EXPECT_EQ(DescribeDistance(7'199'000, 0), "in 2 h");
  EXPECT_EQ(DescribeDistance(0, 2'592'000'000), "30 days ago");
}

TEST(FormatTest, TextWidthIsMeasuredInColumnsNotBytes) {
  EXPECT_EQ(TableText({{"é", "1"}, {"日本", "2"}}), "é     1\n日本  2\n");
  EXPECT_EQ(ShortenedText("日本日本", 8), "日本日本");
  EXPECT_EQ(ShortenedText("日本日本", 6), "日...");
}

}  // namespace
}  // namespace cloakroom
