#include "store/op/wall_offsets.h"

#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

namespace cloakroom {
namespace {

constexpr TimeMs kOneHour = 3'600'000;

TEST(WallOffsetsTest, WithoutAnOffsetBothTimesAreEqual) {
  const WallOffsets none;
  EXPECT_EQ(none.newest(), 0);
  EXPECT_EQ(none.At(5), 0);
  EXPECT_EQ(none.LastAt(1234), 1234);
  EXPECT_EQ(WallOffsets(-kOneHour).LastAt(kOneHour), 2 * kOneHour);
}

// The clock was two hours ahead for a while.
TEST(WallOffsetsTest, EachSpanOfTimeHasItsOwnOffset) {
  WallOffsets offsets(0);
  offsets.Set({100 * kOneHour, 2 * kOneHour});
  offsets.Set({101 * kOneHour, 0});
  EXPECT_EQ(offsets.At(0), 0);
  EXPECT_EQ(offsets.At(100 * kOneHour - 1), 0);
  EXPECT_EQ(offsets.At(100 * kOneHour), 2 * kOneHour);
  EXPECT_EQ(offsets.At(102 * kOneHour), 0);
  EXPECT_EQ(offsets.LargestFrom(101 * kOneHour), 0);
  EXPECT_EQ(offsets.LargestFrom(101 * kOneHour - 1), 2 * kOneHour);
}

// Compares LastAt, which `--recover-until` uses, with a search over all times.
TEST(WallOffsetsTest, FindsTheLastTimeAtOrBeforeATimeOfDay) {
  std::mt19937_64 random(5);
  for (int run = 0; run < 200; ++run) {
    WallOffsets offsets(static_cast<TimeMs>(random() % 40) - 20);
    for (TimeMs since = 1 + static_cast<TimeMs>(random() % 60); since < 200;
         since += 1 + static_cast<TimeMs>(random() % 60))
      offsets.Set({since, static_cast<TimeMs>(random() % 120) - 60});
    for (TimeMs wall = -100; wall < 300; ++wall) {
      TimeMs last = -1000;
      for (TimeMs time = 0; time <= 400; ++time)
        if (time + offsets.At(time) <= wall) last = time;
      const TimeMs found = offsets.LastAt(wall);
      if (last < 0)
        EXPECT_LT(found, 0);
      else
        ASSERT_EQ(found, last) << "run " << run << ", wall " << wall;
    }
  }
}

// A state that goes back in time must drop the later offsets.
TEST(WallOffsetsTest, ANewOffsetReplacesAllLaterOnes) {
  WallOffsets offsets(0);
  offsets.Set({50, 10});
  offsets.Set({60, 20});
  offsets.Set({55, 30});
  EXPECT_EQ(offsets.At(54), 10);
  EXPECT_EQ(offsets.At(70), 30);
  offsets.Set({50, 0});
  EXPECT_EQ(offsets, WallOffsets(0)) << "the same offset goes on";
}

TEST(WallOffsetsTest, ComeBackAsTheyWereWritten) {
  WallOffsets offsets(7);
  offsets.Set({1'700'000'000'000, -kOneHour});
  offsets.Set({1'700'000'000'100, kDeadlineMax});
  std::string bytes;
  offsets.AppendTo(bytes);
  const std::string whole = bytes + "rest";
  std::string_view in = whole;
  EXPECT_EQ(*WallOffsets::Decode(in), offsets);
  EXPECT_EQ(in, "rest");
  for (size_t size = 0; size < bytes.size(); ++size) {
    std::string_view cut = std::string_view(bytes).substr(0, size);
    EXPECT_FALSE(WallOffsets::Decode(cut).has_value()) << size;
  }
  WallOffsets other(7);
  other.Merge(offsets.After(0));
  EXPECT_EQ(other, offsets);
  std::string newest;
  offsets.After(kDeadlineMax).AppendTo(newest);
  EXPECT_EQ(newest.size(), 17U) << "the newest is always included";
}

// A clock that is set again and again must not fill memory or disk.
TEST(WallOffsetsTest, TheOldestGoWhenThereAreTooMany) {
  WallOffsets offsets(0);
  for (TimeMs since = 1; since <= 5000; ++since) offsets.Set({since, since % 2 + 1});
  std::string bytes;
  offsets.AppendTo(bytes);
  EXPECT_LE(bytes.size(), WallOffsets::kKept * 16 + 2);
  EXPECT_EQ(offsets.At(5000), 1);
  EXPECT_EQ(offsets.At(4999), 2);
}

TEST(WallOffsetsTest, AStepIsRememberedBehindAnyNumberOfSmallChanges) {
  WallOffsets offsets(0);
  offsets.Set({1000, 7'200'000});
  for (TimeMs i = 1; i <= 5000; ++i) offsets.Set({1000 + i * 1000, 7'200'000 + i * 11});
  EXPECT_EQ(offsets.At(999), 0);
  EXPECT_EQ(offsets.LastAt(500), 500);
  for (TimeMs i = 1; i <= 5000; i += 100)
    EXPECT_NEAR(static_cast<double>(offsets.At(1000 + i * 1000)),
                static_cast<double>(7'200'000 + i * 11), 300);
}

}  // namespace
}  // namespace cloakroom
