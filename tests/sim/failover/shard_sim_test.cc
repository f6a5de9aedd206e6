#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <vector>

#include "tests/sim/failover/shard_simulation.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

// One process serves a shard, and has what was promised, whatever happens to the nodes. Each
// hundred seeds must include every kind of fault. Otherwise they would prove little.
TEST(ShardSimTest, OneProcessServesAndKeepsWhatWasPromised) {
  if (const std::optional<uint64_t> seed = OneSeed()) {
    EXPECT_EQ(SimulateShard(*seed, std::getenv("CLOAKROOM_SIM_TRACE") != nullptr).problem, "");
    return;
  }
  ShardSimulation all;
  const uint64_t seeds = SeedCount(100);
  for (uint64_t first = 0; first < seeds; first += 100) {
    ShardSimulation hundred;
    for (uint64_t seed = first; seed < first + 100; ++seed) {
      const ShardSimulation run = SimulateShard(seed);
      ASSERT_EQ(run.problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
      hundred.Add(run);
    }
    EXPECT_GT(hundred.Least(), 0U) << "seeds from " << first << ": " << hundred.Text();
    all.Add(hundred);
  }
  std::printf("%llu seeds: %s\n", static_cast<unsigned long long>(seeds), all.Text().c_str());
}

void ExpectFailover(bool planned, int64_t most_ms) {
  if (const std::optional<uint64_t> seed = OneSeed()) {
    EXPECT_LE(MeasureFailover(*seed, planned, true), most_ms);
    return;
  }
  std::vector<int64_t> times;
  for (uint64_t seed = 0; seed < 50; ++seed) {
    times.push_back(MeasureFailover(seed, planned));
    ASSERT_GE(times.back(), 0) << "seed " << seed;
  }
  std::sort(times.begin(), times.end());
  std::printf("%s: median %lld ms, p95 %lld, most %lld\n", planned ? "planned" : "killed",
              static_cast<long long>(times[25]), static_cast<long long>(times[47]),
              static_cast<long long>(times[49]));
  EXPECT_LE(times[47], most_ms);
}

// The next primary must serve soon, by virtual time.
TEST(ShardSimTest, AKilledPrimaryIsReplacedInLessThanASecond) { ExpectFailover(false, 800); }
TEST(ShardSimTest, APlannedFailoverTakesAMoment) { ExpectFailover(true, 60); }

}  // namespace
}  // namespace cloakroom
