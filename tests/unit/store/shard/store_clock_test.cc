#include "store/shard/store_clock.h"

#include <gtest/gtest.h>

#include "tests/support/manual_clock.h"

namespace cloakroom {
namespace {

constexpr TimeMs kHour = 3'600'000;

class StoreClockTest : public testing::Test {
 protected:
  /// Lets time pass, and begins a turn. Returns the store time.
  TimeMs Pass(TimeMs span_ms) {
    machine.Advance(span_ms);
    time.Read(0);
    return time.now();
  }

  ManualClock machine;
  StoreClock time{machine};
  const TimeMs start = time.now();
};

// Setting the wall clock changes the time that clients see, but not the time of the store.
TEST_F(StoreClockTest, OnlyWhatPassesMovesIt) {
  EXPECT_EQ(start, machine.WallMs());
  machine.JumpWall(2 * kHour);
  EXPECT_EQ(Pass(10), start + 10);
  EXPECT_EQ(time.offsets().newest(), 2 * kHour);
  machine.JumpWall(-3 * kHour);
  EXPECT_EQ(Pass(10), start + 20);
  EXPECT_EQ(time.offsets().newest(), -kHour);
  EXPECT_EQ(time.wall(), start + 20 - kHour);
  EXPECT_EQ(time.offsets().At(start + 15), 2 * kHour);
}

// The disk was full, so neither a better offset nor the step of the wall clock was saved.
TEST_F(StoreClockTest, ASavedOffsetThatLagsALittleIsBetterThanTheWallClock) {
  const StoreClock::State kept = time.state();
  machine.JumpWall(kHour);
  StoreClock next(machine);
  next.Resume(kept, start + 200);
  machine.Advance(10);
  next.Read(0);
  EXPECT_EQ(next.now(), start + 210);
}

// Small corrections by NTP do not change the offset.
TEST_F(StoreClockTest, AnOffsetChangesOnlyWhenItIsWrong) {
  machine.JumpWall(StoreClock::kOffMaxMs);
  Pass(1);
  EXPECT_EQ(time.offsets().newest(), 0);
  machine.JumpWall(1);
  Pass(1);
  EXPECT_EQ(time.offsets().newest(), 11);
}

// Which time of day a record was made at is told by its time alone.
TEST_F(StoreClockTest, NoRecordHasTheTimeAtWhichAnOffsetBegins) {
  machine.JumpWall(kHour);
  time.Read(start);
  EXPECT_EQ(time.offsets().newest(), kHour);
  EXPECT_EQ(time.offsets().At(start), 0) << "a record was made in this very millisecond";
  EXPECT_EQ(time.offsets().At(start + 1), kHour);
}

TEST_F(StoreClockTest, GoesOnInTheSameStartOfTheMachineWhateverTheClockShows) {
  machine.JumpWall(kHour);
  Pass(100);
  const StoreClock::State kept = time.state();
  const TimeMs newest = time.now();
  machine.JumpWall(-48 * kHour);
  machine.Advance(5000);
  StoreClock next(machine);
  next.Resume(kept, newest);
  EXPECT_EQ(next.now(), newest + 5000);
  next.Read(newest);
  EXPECT_EQ(next.offsets().newest(), kHour) << "the records may be those of a primary";
  next.Lead();
  next.Read(newest);
  EXPECT_EQ(next.offsets().newest(), -47 * kHour);
}

TEST_F(StoreClockTest, AfterAnotherStartOfTheMachineTheWallClockTells) {
  machine.JumpWall(kHour);
  Pass(100);
  const StoreClock::State kept = time.state();
  const TimeMs newest = time.now();
  machine.Reboot();
  machine.Advance(5000);
  StoreClock next(machine);
  next.Resume(kept, newest);
  EXPECT_EQ(next.now(), newest + 5000);
  machine.JumpWall(-2 * kHour);  // it has lost its battery
  StoreClock late(machine);
  late.Resume(kept, newest);
  EXPECT_EQ(late.now(), newest) << "no time passes backwards";
}

// A hardware clock that keeps local time is hours ahead until NTP has put it right.
TEST_F(StoreClockTest, OfAFreshMachineTheClockIsTrustedOnceItIsSynchronised) {
  const StoreClock::State kept = time.state();
  EXPECT_FALSE(time.MustWait(kept, start)) << "in the same start nothing depends on it";
  machine.Reboot(/*synchronised=*/false);
  StoreClock next(machine);
  EXPECT_TRUE(next.MustWait(kept, start));
  EXPECT_FALSE(next.MustWait(kept, 0)) << "there is nothing that could end too early";
  machine.Advance(59'999);
  EXPECT_TRUE(next.MustWait(kept, start));
  machine.Advance(1);
  EXPECT_FALSE(next.MustWait(kept, start));
  machine.Reboot(false);
  machine.Synchronise();
  EXPECT_FALSE(next.MustWait(kept, start));
}

// A state of an earlier release has no clock file, and its records have the time of the wall clock.
TEST_F(StoreClockTest, WithoutAnythingKeptRecordsAreOfTheWallClock) {
  machine.Advance(7000);
  StoreClock next(machine);
  next.Resume({}, start);
  EXPECT_EQ(next.now(), start + 7000);
  EXPECT_EQ(next.offsets().newest(), 0);
}

TEST_F(StoreClockTest, AReplicaHasItsPrimarysTime) {
  time.OnConnect();
  time.OnPrimaryTime(start + 5 * kHour, WallOffsets(-5 * kHour));
  EXPECT_EQ(Pass(0), start + 5 * kHour);
  machine.JumpWall(-kHour);
  EXPECT_EQ(Pass(100), start + 5 * kHour + 100);
  EXPECT_EQ(time.offsets().newest(), -5 * kHour) << "its own clock does not count";
  time.Lead();
  EXPECT_EQ(Pass(100), start + 5 * kHour + 200) << "a promotion is no jump";
  EXPECT_EQ(time.offsets().newest(), -6 * kHour);
}

// The clock of a replica's machine differs from its primary's. The time that the replica was down
// is measured by its own clock.
TEST_F(StoreClockTest, AReplicaKnowsItsOwnClockToo) {
  machine.JumpWall(-3 * kHour);
  time.OnPrimaryTime(start, WallOffsets(kHour));
  Pass(100);
  const StoreClock::State kept = time.state();
  const TimeMs newest = time.now();
  machine.Reboot();
  machine.Advance(5000);
  StoreClock next(machine);
  next.Resume(kept, newest);
  EXPECT_EQ(next.now(), newest + 5000);
}

// A delayed heartbeat gives too early a time. The latest time from the last seconds counts.
TEST_F(StoreClockTest, DelayedHeartbeatsDoNotHoldTimeBack) {
  time.OnPrimaryTime(start, WallOffsets(0));
  machine.Advance(500);
  time.OnPrimaryTime(start + 100, WallOffsets(0));
  EXPECT_GE(Pass(0), start + 499);
  for (int late = 1; late <= 20; ++late) {  // a link that has more to carry than it can
    machine.Advance(1000);
    time.OnPrimaryTime(time.now() - late * 1000, WallOffsets(0));
  }
  EXPECT_GE(Pass(0), start + 20'479);
  time.OnPrimaryRecord(start + 20'520);
  EXPECT_EQ(Pass(10), start + 20'530);
}

// After a process was stopped, old heartbeats are waiting.
TEST_F(StoreClockTest, OldHeartbeatsDoNotTakeTimeBack) {
  time.OnPrimaryTime(start, WallOffsets(0));
  machine.Advance(100);
  time.OnConnect();
  machine.Advance(8000);
  time.OnPrimaryTime(start + 110, WallOffsets(0));
  EXPECT_GE(Pass(0), start + 8090);
}

// The clocks of two machines run at slightly different speeds.
TEST_F(StoreClockTest, ASlowerPrimaryIsFollowedByAndBy) {
  time.OnPrimaryTime(start, WallOffsets(0));
  TimeMs primary = start;
  TimeMs last = start;
  for (int second = 0; second < 200; ++second) {
    machine.Advance(1000);
    primary += 999;
    time.OnPrimaryTime(primary, WallOffsets(0));
    time.Read(0);
    EXPECT_GE(time.now(), last) << "it never goes back for that";
    last = time.now();
  }
  EXPECT_LE(time.now() - primary, 21);
}

// The new primary may have another state, or an earlier one.
TEST_F(StoreClockTest, AnotherPrimarysTimeCountsAtOnce) {
  time.OnPrimaryTime(start + kHour, WallOffsets(0));
  EXPECT_EQ(Pass(0), start + kHour);
  time.OnConnect();
  time.OnPrimaryTime(start, WallOffsets(0));
  EXPECT_EQ(Pass(0), start);
  EXPECT_EQ(time.steady(), start) << "what times out here does not care";
}

}  // namespace
}  // namespace cloakroom
