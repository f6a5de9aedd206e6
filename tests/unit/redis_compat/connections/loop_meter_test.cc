#include "redis_compat/connections/loop_meter.h"

#include <gtest/gtest.h>

#include <array>

#include "tests/support/manual_clock.h"
#include "tests/unit/redis_compat/server/server_fixture.h"

namespace cloakroom {
namespace {

// Clients wait during everything but the wait for the network.
TEST(LoopMeterTest, ATurnLastsFromTheFirstEventToTheNextWait) {
  ManualClock clock;
  LoopMeter meter(clock);
  clock.Advance(1000);  // waiting
  meter.Wake();
  clock.Advance(2);
  meter.Wake();  // another event of the same turn
  clock.Advance(3);
  meter.IterationEnded(7, false);
  clock.Advance(1000);
  meter.Wake();
  clock.Advance(1);
  meter.IterationEnded(9, false);
  EXPECT_EQ(meter.metrics().iterations, 2U);
  EXPECT_EQ(meter.metrics().iteration_sum_us, 6000);
  EXPECT_EQ(meter.metrics().iteration_max_us, 5000);
  EXPECT_EQ(meter.metrics().iteration_max_commands, 7U);
}

// A poll that does not wait is part of what a client waits for.
TEST(LoopMeterTest, ALoopThatGoesOnIsNeverAtRest) {
  ManualClock clock;
  LoopMeter meter(clock);
  meter.Wake();
  meter.IterationEnded(0, true);
  clock.Advance(4);
  meter.Wake();
  clock.Advance(4);
  meter.IterationEnded(1, false);
  EXPECT_EQ(meter.metrics().iteration_max_us, 8000);
}

// A bound belongs to the class below it, as in Prometheus's histograms.
TEST(LoopMeterTest, CountsTurnsByHowLongTheyLast) {
  ManualClock clock;
  LoopMeter meter(clock);
  for (const TimeMs span_ms : {0, 0, 1, 2, 10'000}) {
    meter.Wake();
    clock.Advance(span_ms);
    meter.IterationEnded(1, false);
  }
  EXPECT_EQ(meter.metrics().iterations_by_bound,
            (std::array<uint64_t, 12>{2, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 1}));
}

TEST(LoopMeterTest, TheLongestTurnTellsItsUpkeep) {
  ManualClock clock;
  LoopMeter meter(clock);
  meter.Wake();
  meter.AddUpkeep(100, 400);
  meter.AddUpkeep(500, 1000);
  clock.Advance(10);
  meter.IterationEnded(0, false);
  meter.Wake();
  meter.AddUpkeep(0, 600);
  meter.IterationEnded(0, false);
  EXPECT_EQ(meter.metrics().iteration_max_upkeep_us, 800);
  EXPECT_EQ(meter.metrics().upkeep_max_us, 600);
  EXPECT_EQ(meter.metrics().upkeep_sum_us, 1400);
  meter.Reset();
  EXPECT_EQ(meter.metrics().iterations, 0U);
}

/// A machine whose processor is shared. Time passes while the thread works, while others do, or
/// while it waits.
class SharedMachine final : public Clock {
 public:
  [[nodiscard]] TimeMs WallMs() override { return now_us_ / 1000; }
  [[nodiscard]] int64_t MonotonicUs() override { return now_us_; }
  [[nodiscard]] int64_t BootUs() override { return now_us_; }
  [[nodiscard]] std::string BootId() override { return "boot"; }
  [[nodiscard]] bool IsSynchronised() override { return true; }
  [[nodiscard]] int64_t ThreadCpuUs() override {
    ++readings;
    return cpu_us_;
  }
  void Work(int64_t us) {
    now_us_ += us;
    cpu_us_ += us;
  }
  void Others(int64_t us) { now_us_ += us; }

  int readings = 0;

 private:
  int64_t now_us_ = 5'000'000;
  int64_t cpu_us_ = 3'000'000;
};

class LoopMeterCpuTest : public testing::Test {
 protected:
  void Turn(int64_t own_us, int64_t others_us, bool goes_on = true) {
    meter.Wake();
    machine.Work(own_us);
    machine.Others(others_us);
    meter.IterationEnded(1, goes_on);
  }
  /// Lets the loop wait. Going to sleep and waking up also take processor time.
  void Wait(int64_t us) {
    machine.Work(3);
    machine.Others(us);
    machine.Work(3);
  }
  int64_t LongestUs() const { return meter.metrics().iteration_max_cpu_us; }

  SharedMachine machine;
  LoopMeter meter{machine};
};

// On a shared machine, the kernel may give the processor to other threads for some milliseconds.
// That time must not count as work.
TEST_F(LoopMeterCpuTest, TimeOfOtherThreadsDoesNotCount) {
  Turn(1000, 0);
  Turn(0, 0);
  Turn(2000, 4000);
  EXPECT_EQ(meter.metrics().iteration_max_us, 6000);
  EXPECT_EQ(LongestUs(), 2000);
  Turn(3000, 0);
  EXPECT_EQ(meter.metrics().iteration_max_us, 6000);
  EXPECT_EQ(LongestUs(), 3000);
}

// The processor time of an interrupted turn does not include the time between turns, nor that of
// the short turns before.
TEST_F(LoopMeterCpuTest, ManyShortTurnsAndWaitsDoNotBlurALongOne) {
  for (int round = 0; round < 5; ++round) {
    for (int i = 0; i < 10'000 + round * 7; ++i) {
      Turn(20, 0, false);
      Wait(i % 3 * 10);
    }
    Turn(300 + round * 100, 7000, false);
    Wait(1000);
    EXPECT_NEAR(static_cast<double>(LongestUs()), 300 + round * 100, 50) << "round " << round;
  }
}

// A long turn is measured well also when the short turns before it were interrupted.
TEST_F(LoopMeterCpuTest, InterruptedShortTurnsHideNothing) {
  for (int i = 0; i < 10'000; ++i) Turn(20, 2);
  Turn(1000, 5000);
  EXPECT_NEAR(static_cast<double>(LongestUs()), 1000, 50);
}

// Reading the clock of the thread takes a system call.
TEST_F(LoopMeterCpuTest, ShortTurnsReadTheThreadsClockSeldom) {
  Turn(100, 0);
  machine.readings = 0;
  for (int i = 0; i < 1000; ++i) Turn(20, 0);
  EXPECT_LE(machine.readings, 1000 * 20 / LoopMeter::kMarkUs);
  machine.readings = 0;
  for (int i = 0; i < 1000; ++i) Turn(1, 0);
  EXPECT_LE(machine.readings, 1000 / LoopMeter::kMarkUs + 1);
}

// After a reset, only later turns count.
TEST_F(LoopMeterCpuTest, AResetForgetsWhatWas) {
  for (int i = 0; i < 5; ++i) {
    Turn(40, 0, false);
    Wait(100);
  }
  meter.Wake();
  machine.Work(900);
  meter.Reset();
  machine.Work(10);
  meter.IterationEnded(1, false);
  EXPECT_EQ(LongestUs(), 10);
  Wait(100);
  Turn(500, 3000);
  EXPECT_NEAR(static_cast<double>(LongestUs()), 500, 10);
}

std::string Stat(const std::string& info, const std::string& name) {
  const size_t at = info.find("\r\n" + name + ":");
  if (at == std::string::npos) return "none";
  const size_t from = at + name.size() + 3;
  return info.substr(from, info.find('\r', from) - from);
}

TEST_F(ServerTest, InfoTellsHowLongTurnsLast) {
  Start();
  const SimPeerPtr peer = Connect();
  Ask(peer, "PING\r\n");
  const std::string info = Ask(peer, "INFO stats\r\n");
  EXPECT_NE(Stat(info, "eventloop_cycles"), "0");
  EXPECT_EQ(Stat(info, "eventloop_duration_sum"), "0") << "the clock stands still";
  EXPECT_EQ(Stat(info, "eventloop_duration_max_usec"), "0");
  EXPECT_EQ(Stat(info, "eventloop_cpu_max_usec"), "0");
  EXPECT_EQ(Stat(info, "eventloop_duration_max_commands"), "0");
  EXPECT_EQ(Stat(info, "eventloop_duration_max_upkeep_usec"), "0");
  EXPECT_EQ(Stat(info, "upkeep_duration_sum"), "0");
  EXPECT_EQ(Stat(info, "upkeep_duration_max_usec"), "0");
  EXPECT_EQ(Stat(info, "slowest_command_usec"), "0");
  EXPECT_EQ(Stat(info, "slowest_command"), "");
  Ask(peer, "CONFIG RESETSTAT\r\n");
  EXPECT_EQ(Stat(Ask(peer, "INFO stats\r\n"), "eventloop_cycles"), "1");
}

// A turn that a timer has begun must end before the loop waits, or the wait counts as work.
TEST_F(ServerTest, TimersThatWorkAskForATurn) {
  Start();
  process.freed_slices = 50;
  for (int i = 0; i < 60; ++i) {
    clock.Advance(10);
    const int returns = process.returns;
    network.Poll();
    if (process.returns > returns) {
      EXPECT_TRUE(network.timers_asked_for_turn()) << "after " << i;
    }
  }
  EXPECT_EQ(process.freed_slices, 0);
}

}  // namespace
}  // namespace cloakroom
