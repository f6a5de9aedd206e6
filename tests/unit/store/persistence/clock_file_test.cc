#include "store/persistence/clock_file.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/support/persistent_shard.h"

namespace cloakroom {
namespace {

constexpr TimeMs kHourLong = 3'600'000;

class ClockFileTest : public testing::Test {
 protected:
  /// Ends the process, and starts another one after `span_ms` on the same disk.
  void Restart(TimeMs span_ms) {
    node.End();
    node.machine.clock.Advance(span_ms);
    ASSERT_TRUE(node.Start());
    node.shard->BeginIteration();
  }
  [[nodiscard]] TimeMs Now() const { return node.shard->now(); }

  PersistentShard node;
};

// The process is killed while the clock is wrong, and the next one starts with the right clock. A
// key must lose exactly the time that has passed.
TEST_F(ClockFileTest, AStartGoesOnByWhatHasPassed) {
  ASSERT_TRUE(node.Start());
  node.Put("a");
  node.machine.clock.JumpWall(2 * kHourLong);
  node.Pass(100);
  node.Put("b");
  const TimeMs newest = Now();
  EXPECT_EQ(node.shard->wall_offset_ms(), 2 * kHourLong);
  node.machine.clock.JumpWall(-2 * kHourLong);
  Restart(5000);
  EXPECT_EQ(Now(), newest + 5000);
  EXPECT_EQ(node.shard->wall_offset_ms(), 0);
  node.machine.clock.JumpWall(-30 * kHourLong);
  node.Pass(100);
  node.Put("c");
  const TimeMs before = Now();
  node.End();
  node.machine.clock.Reboot();
  Restart(kHourLong);
  EXPECT_EQ(Now(), before + kHourLong) << "by the wall clock, whose offset is known";
}

// After a restart, a machine may have a wrong time until NTP corrects it. A server that served
// earlier could end all sessions.
TEST_F(ClockFileTest, AFreshMachineWaitsForItsClock) {
  ASSERT_TRUE(node.Start());
  node.Put("a");
  const TimeMs before = Now();
  node.End();
  node.machine.clock.Reboot(/*synchronised=*/false);
  node.machine.clock.JumpWall(2 * kHourLong);
  node.Begin();
  ASSERT_TRUE(node.persistence->Open());
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(*node.persistence->Load());
  EXPECT_TRUE(node.persistence->waits_for_clock());
  EXPECT_TRUE(node.shard->loading()) << "nobody is served meanwhile";
  node.machine.clock.Advance(3000);
  node.machine.clock.JumpWall(-2 * kHourLong);
  node.machine.clock.Synchronise();
  EXPECT_FALSE(*node.persistence->Load());
  EXPECT_FALSE(node.persistence->waits_for_clock());
  EXPECT_EQ(Now(), before + 3000);
}

// An operator names a time of day. It refers to the clock as it was set at that time.
TEST_F(ClockFileTest, GoesBackToATimeOfDay) {
  node.options.log_keep_ms = 1000 * kHourLong;
  ASSERT_TRUE(node.Start());
  node.Put("a");
  node.machine.clock.JumpWall(2 * kHourLong);
  node.Pass(1000);
  node.Put("b");
  const TimeMs wrong = node.machine.clock.WallMs();
  node.Pass(1000);
  node.Put("c");
  node.machine.clock.JumpWall(-2 * kHourLong);
  node.Pass(1000);
  node.Put("d");
  const TimeMs right = node.machine.clock.WallMs();
  node.Pass(1000);
  node.Put("e");
  node.End();
  node.options.until.time_ms = right;
  ASSERT_TRUE(node.Start());
  EXPECT_TRUE(node.Has("d"));
  EXPECT_FALSE(node.Has("e"));
  node.End();
  node.options.until.time_ms = wrong;
  ASSERT_TRUE(node.Start());
  EXPECT_TRUE(node.Has("d"))
      << "the last record at or before that time: the clock was back by then";
}

// A backup has the offset of the clock.
TEST_F(ClockFileTest, TheAgeOfABackupIsRightDespiteAWrongClock) {
  ASSERT_TRUE(node.Start());
  node.machine.clock.JumpWall(-5 * kHourLong);
  node.Pass(100);
  node.Put("a");
  ASSERT_TRUE(node.persistence->BeginBackup("/backup.img"));
  node.Pass(100);
  const TimeMs newest = node.shard->newest().time_ms;
  const TimeMs then = node.machine.clock.WallMs();
  node.End();
  ASSERT_TRUE(node.machine.disk.MakeDirectoryNow("/other") &&
              node.machine.disk.SyncDirectoryNow("/"));
  node.options.directory = "/other";
  node.options.first.backup = "/backup.img";
  node.machine.clock.Advance(kHourLong);
  ASSERT_TRUE(node.Start());
  node.shard->BeginIteration();
  EXPECT_NEAR(static_cast<double>(Now() - newest),
              static_cast<double>(node.machine.clock.WallMs() - then), 200);
}

TEST_F(ClockFileTest, WithoutTheFileTheNewestImageKnows) {
  ASSERT_TRUE(node.Start());
  node.machine.clock.JumpWall(-5 * kHourLong);
  node.Pass(100);
  node.Put("a");
  ASSERT_TRUE(node.Save()->has_value());
  const TimeMs before = Now();
  node.End();
  ASSERT_TRUE(node.machine.disk.RemoveNow("/data/clock"));
  Restart(kHourLong);
  EXPECT_NEAR(static_cast<double>(Now() - before), static_cast<double>(kHourLong), 50);
}

TEST_F(ClockFileTest, DamageCostsNoMoreThanTheOffset) {
  ASSERT_TRUE(node.Start());
  node.Put("a");
  const TimeMs before = Now();
  node.End();
  node.machine.disk.FlipBit("/data/clock", 100);
  Restart(kHourLong);
  EXPECT_TRUE(node.Has("a"));
  EXPECT_EQ(Now(), before + kHourLong);
}

TEST_F(ClockFileTest, SaysWhatWasKept) {
  StoreClock::State kept{"boot", 123456789, -6, WallOffsets(-5)};
  kept.offsets.Set({1'700'000'000'000, kHourLong});
  const std::string contents = EncodeClock(kept);
  const Result<StoreClock::State> back = DecodeClock(contents);
  ASSERT_TRUE(back.has_value());
  EXPECT_EQ(back->boot, "boot");
  EXPECT_EQ(back->boot_offset_us, 123456789);
  EXPECT_EQ(back->wall_offset_ms, -6);
  EXPECT_EQ(back->offsets, kept.offsets);
  for (size_t size = 0; size < contents.size(); ++size)
    EXPECT_FALSE(DecodeClock(std::string_view(contents).substr(0, size)).has_value());
}

}  // namespace
}  // namespace cloakroom
