#include "store/cluster/links/link_failure_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/support/manual_clock.h"
#include "tests/unit/store/cluster/links/log_lines.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;
using testing::SizeIs;

TEST(LinkTroublesTest, AReasonIsLoggedWhenItIsNew) {
  const LogLines lines;
  ManualClock clock;
  LinkFailureLog troubles(clock);
  for (int i = 0; i < 100; ++i) troubles.Report("a", "refused");
  troubles.Report("b", "refused");
  troubles.Report("a", "silent");
  troubles.Resolve("a");
  troubles.Resolve("a");
  troubles.Report("a", "silent");
  EXPECT_THAT(lines.all(), ElementsAre("a failed: refused", "b failed: refused", "a failed: silent",
                                       "a works again", "a failed: silent"));
}

// Whoever can connect must not be able to fill the disk with log lines.
TEST(LinkTroublesTest, ManySubjectsAndReasonsGiveFewLines) {
  const LogLines lines;
  ManualClock clock;
  LinkFailureLog troubles(clock);
  for (int i = 0; i < 5000; ++i) troubles.Report(std::to_string(i % 2000), std::to_string(i % 7));
  EXPECT_THAT(lines.all(), SizeIs(LinkFailureLog::kLinesMax));
  clock.Advance(LinkFailureLog::kSpanUs / 1000);
  troubles.Report("new", "refused");
  EXPECT_EQ(lines.all().back(), "new failed: refused");
}

}  // namespace
}  // namespace cloakroom
