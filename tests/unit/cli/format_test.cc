#include <gtest/gtest.h>

#include "client/cli/format/agent_text.h"
#include "client/cli/format/text_layout.h"
#include "client/cli/format/time_text.h"

namespace cloakroom {
namespace {

TEST(FormatTest, UserAgentDetectionIgnoresCompatibilityTokens) {
  EXPECT_EQ(DescribeAgent("Mozilla/5.0 (Windows NT 10.0) Chrome/120.0 Safari/537.36 Edg/120.0"),
            "Edge on Windows");
  EXPECT_EQ(DescribeAgent("Mozilla/5.0 (Linux; Android 10; K) Chrome/120.0 Mobile Safari/537.36"),
            "Chrome on Android");
  EXPECT_EQ(DescribeAgent("Mozilla/5.0 (iPad; CPU iPhone OS 17_2 like Mac OS X) Safari/604.1"),
            "Safari on iPad");
  EXPECT_EQ(DescribeAgent("Shop/2.1 (iPhone)"), "Shop on iPhone");
  for (const char* other : {"", "curl/8.5.0", "Ana's iPhone"})
    EXPECT_EQ(DescribeAgent(other), other);
}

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
