#include "store/snapshot/recover_until.h"

#include <gtest/gtest.h>

namespace cloakroom {
namespace {

TEST(RecoverUntilTest, ASmallNumberIsARecordAndALargeOneATime) {
  EXPECT_EQ(ParseRecoverUntil("17")->sequence, 17U);
  EXPECT_EQ(ParseRecoverUntil("1795602600000")->time_ms, 1'795'602'600'000);
}

TEST(RecoverUntilTest, ATimeOfDayIsUtc) {
  for (const char* text :
       {"2026-11-25 10:30:00", "2026-11-25T10:30:00Z", "2026-11-25 10:30:00.000"})
    EXPECT_EQ(ParseRecoverUntil(text)->time_ms, 1'795'602'600'000) << text;
  EXPECT_EQ(ParseRecoverUntil("2026-11-25 10:30:00.250")->time_ms, 1'795'602'600'250);
}

// A wrong point in time would lose changes that were to be kept.
TEST(RecoverUntilTest, AnythingElseIsRefused) {
  for (const char* text : {"", "0", "-5", "yesterday", "2026-11-25", "2026-02-30 10:30:00",
                           "2026-11-25 24:00:00", "2026-11-25 10:-5:00", "2026-11-25 -1:30:00",
                           "2026-11-25 10:30:00 CET", "2026-11-25 10:30:00.5"})
    EXPECT_FALSE(ParseRecoverUntil(text)) << text;
}

}  // namespace
}  // namespace cloakroom
