// Expired and deleted data is freed completely, in slices that are too short to disturb clients.

#include "redis_compat/jobs/upkeep_slices.h"
#include "tests/unit/redis_compat/server/server_fixture.h"

namespace cloakroom {
namespace {

class UpkeepTest : public ServerTest {
 protected:
  static constexpr uint64_t kKeys = 20'000;

  void SetUp() override {
    Start();
    peer = Connect();
    std::string fill;
    for (uint64_t i = 0; i < kKeys; ++i) fill += "SET k" + std::to_string(i) + " v PX 100\r\n";
    Ask(peer, fill);
  }

  /// How many entries were freed since the last call.
  uint64_t Freed() {
    const uint64_t now = shard.keys().counters().expired_keys;
    return now - std::exchange(freed_, now);
  }

  SimPeerPtr peer;

 private:
  uint64_t freed_ = 0;
};

// The time of a unit of work varies, so the clock limits a slice.
TEST_F(UpkeepTest, ASliceEndsByTheClock) {
  constexpr int64_t kStepUs = 20;
  clock.Advance(200);
  clock.Tick(kStepUs);
  int turns = 0;
  for (uint64_t freed = 0; freed < kKeys; ++turns) {
    ASSERT_LT(turns, 10'000);
    const bool served = turns % 2 == 0;
    if (served) peer->Send("PING\r\n");
    network.Poll();
    const uint64_t slice = Freed();
    freed += slice;
    const int64_t slice_us = served ? UpkeepSlices::kMinUs : UpkeepSlices::kIdleUs;
    EXPECT_LE(slice, 16 * static_cast<uint64_t>(slice_us / kStepUs + 1)) << "turn " << turns;
  }
  EXPECT_GT(turns, 50);
  EXPECT_LE(server->control().process.metrics().loop.upkeep_max_us, UpkeepSlices::kMaxUs + kStepUs);
}

// INFO shows the time for expiry apart from other upkeep, and how often a slice was too short.
TEST_F(UpkeepTest, SweepingIsTimed) {
  network.Pass(50);
  EXPECT_EQ(server->control().process.metrics().loop.sweeps_cut, 0U);
  clock.Advance(200);
  clock.Tick(20);
  while (shard.keys().counters().expired_keys < kKeys) network.Poll();
  const LoopMetrics& loop = server->control().process.metrics().loop;
  EXPECT_GT(loop.sweeps_cut, 50U);
  EXPECT_GT(loop.sweep_sum_us, 50 * 20);
  EXPECT_LE(loop.sweep_sum_us, loop.upkeep_sum_us);
  const std::string info = Ask(peer, "INFO stats\r\n");
  EXPECT_EQ(info.find("expire_cycle_cpu_milliseconds:0\r"), std::string::npos);
  EXPECT_EQ(info.find("expired_time_cap_reached_count:0\r"), std::string::npos);
}

// A busy server has longer turns, so its slices are longer, too.
TEST_F(UpkeepTest, ABusyServerKeepsUp) {
  constexpr int64_t kStepUs = 20;
  clock.Advance(200);
  clock.Tick(kStepUs);
  for (int i = 0; i < 40; ++i) peer->Send("PING\r\n");
  network.Poll();
  network.Poll();
  EXPECT_GE(Freed(), 16 * static_cast<uint64_t>(UpkeepSlices::kMinUs / kStepUs + 2));
}

// A slice must end even if the clock stands still.
TEST_F(UpkeepTest, ASliceIsBoundedByCountToo) {
  clock.Advance(200);
  peer->Send("PING\r\n");
  network.Poll();
  EXPECT_LT(Freed(), kKeys / 2);
  network.Settle();
  Ask(peer, "PING\r\n");
  network.Pass(100);
  EXPECT_EQ(shard.keys().counters().expired_keys, kKeys);
}

// A full sync may last for minutes, and nothing is swept meanwhile.
TEST_F(UpkeepTest, WhatIsLeftToFreeDoesNotKeepALoadingServerBusy) {
  clock.Advance(200);
  ASSERT_TRUE(network.Poll()) << "there is more to free";
  shard.set_loading(true);
  network.Poll();
  EXPECT_FALSE(network.Poll());
  shard.set_loading(false);
  network.Pass(200);
  EXPECT_EQ(shard.keys().counters().expired_keys, kKeys);
}

// The longer the allocator collects free memory, the longer it takes to return it. So it is asked
// often while there is some.
TEST_F(UpkeepTest, MemoryIsReturnedLittleByLittle) {
  network.Pass(100);
  const int before = process.returns;
  network.Pass(1000);
  EXPECT_LE(process.returns - before, 11) << "with nothing to return, only in housekeeping";
  process.freed_slices = 50;
  network.Pass(100 + 50 * 10);  // the simulated time goes by in steps of 10 ms
  EXPECT_EQ(process.freed_slices, 0);
}

}  // namespace
}  // namespace cloakroom
