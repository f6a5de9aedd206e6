#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <optional>

#include "tests/sim/replication/replication_simulation.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

constexpr uint64_t kUsualSeeds = 200;
constexpr uint64_t kCountedSeeds = 2000;

// The promises of replication hold, whatever happens to machines and network. Each hundred seeds
// must include every kind of fault and an hour of simulated time. Otherwise they would prove
// little.
TEST(ReplicationSimTest, ReplicasHoldWhatTheirPrimariesHaveExecuted) {
  if (const std::optional<uint64_t> seed = OneSeed()) {
    EXPECT_EQ(SimulateReplication(*seed, {.trace = true}).problem, "");
    return;
  }
  constexpr int64_t kHourMs = 3'600'000;
  ReplicationCounts counts;
  uint64_t records = 0;
  int64_t virtual_ms = 0;
  const uint64_t seeds = SeedCount(kUsualSeeds);
  for (uint64_t first = 0; first < seeds; first += 100) {
    ReplicationCounts hundred;
    int64_t virtual_of_hundred = 0;
    for (uint64_t seed = first; seed < std::min(first + 100, seeds); ++seed) {
      const ReplicationSimulation run = SimulateReplication(seed);
      ASSERT_EQ(run.problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
      hundred.Add(run.counts);
      records += run.records;
      virtual_of_hundred += run.virtual_ms;
    }
    counts.Add(hundred);
    virtual_ms += virtual_of_hundred;
    // In a long run, some hundred may lack a rare fault.
    if (first >= kCountedSeeds || first + 100 > seeds) continue;
    EXPECT_GT(hundred.Least(), 0U) << "from " << first << ": " << hundred.Text();
    EXPECT_GE(virtual_of_hundred, kHourMs) << "from " << first;
  }
  std::printf("%llu seeds, %.1f hours of virtual time, %llu records\n%s\n",
              static_cast<unsigned long long>(seeds),
              static_cast<double>(virtual_ms) / static_cast<double>(kHourMs),
              static_cast<unsigned long long>(records), counts.Text().c_str());
}

// A failed seed can be examined only if it gives the same run again.
TEST(ReplicationSimTest, TheSameSeedIsTheSameRun) {
  for (uint64_t seed = 0; seed < std::min<uint64_t>(SeedCount(20), 20); ++seed)
    EXPECT_EQ(SimulateReplication(seed).hash, SimulateReplication(seed).hash) << seed;
}

}  // namespace
}  // namespace cloakroom
