#include "store/persistence/disk_watch.h"

#include <gtest/gtest.h>

#include "tests/support/sim_disk.h"

namespace cloakroom {
namespace {

class DiskWatchTest : public testing::Test {
 protected:
  DiskWatchTest() { watch.set_probing(DiskWatch::Probing::kAlways); }

  void Pass(TimeMs span_ms) {
    for (; span_ms > 0; span_ms -= 100) {
      clock.Advance(100);
      while (disk.Poll()) {
      }
      watch.Sample();
    }
  }
  void Stall(TimeMs span_ms) {
    disk.stalled = SimDisk::kSyncs;
    while (watch.wait_ms() < span_ms) Pass(100);
    disk.stalled = 0;
  }

  ManualClock clock;
  SimDisk disk{clock, 1};
  Durability durability;
  DiskWatch watch{clock, disk, durability, "."};
};

TEST_F(DiskWatchTest, DiskProbeDetectsAHungDiskAndLeavesNoFile) {
  disk.stalled = SimDisk::kAll;
  Pass(DiskWatch::kProbeMs + DiskWatch::kHungMs);
  EXPECT_EQ(watch.state(), DiskState::kHung);
  disk.stalled = 0;
  Pass(100);
  EXPECT_EQ(watch.state(), DiskState::kOk);
  EXPECT_TRUE(disk.Copy().empty());
}

TEST_F(DiskWatchTest, BusyEventLoopIsNotReportedAsAHungDisk) {
  Pass(DiskWatch::kProbeMs);
  ASSERT_GT(disk.UnderWay(), 0U);
  clock.Advance(60'000);
  watch.Sample();
  EXPECT_FALSE(watch.stalls());
}

// A disk that stalls on and off must not look healthy in between.
TEST_F(DiskWatchTest, RepeatedDiskStallsAreRememberedLongerThanASingleOne) {
  Stall(3000);
  Pass(DiskWatch::kRememberMs);
  EXPECT_EQ(watch.recent_stall_ms(), 0);
  Stall(2000);
  Pass(DiskWatch::kRememberMs);
  EXPECT_EQ(watch.recent_stall_ms(), 2000);
  Pass(DiskWatch::kRememberRepeatedMs);
  EXPECT_EQ(watch.recent_stall_ms(), 0);
}

}  // namespace
}  // namespace cloakroom
