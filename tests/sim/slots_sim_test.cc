#include <gtest/gtest.h>

#include <cstdio>
#include <cstdlib>
#include <optional>

#include "tests/sim/slots_simulation.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

// Slots move between shards, and nothing is lost or doubled. Each hundred seeds must include every
// kind of event. Otherwise they would prove little.
TEST(SlotsSimTest, EachKeyIsInOneShardWhateverHappens) {
  if (const std::optional<uint64_t> seed = OneSeed()) {
    const bool trace = std::getenv("CLOAKROOM_SIM_TRACE") != nullptr;
    EXPECT_EQ(SimulateSlots(*seed, {.trace = trace}).problem, "");
    return;
  }
  SlotsSimulation all;
  const uint64_t seeds = SeedCount(100);
  for (uint64_t seed = 0; seed < seeds; ++seed) {
    const SlotsSimulation run = SimulateSlots(seed);
    ASSERT_EQ(run.problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
    all.Add(run);
  }
  if (seeds >= 100) {
    EXPECT_GT(all.Least(), 0U) << all.Text();
  }
  std::printf("%llu seeds: %s\n", static_cast<unsigned long long>(seeds), all.Text().c_str());
}

}  // namespace
}  // namespace cloakroom
