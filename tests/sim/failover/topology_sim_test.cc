#include <gtest/gtest.h>

#include <cstdio>
#include <optional>

#include "tests/sim/failover/topology_simulation.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

// The nodes agree on each version whatever happens to them. Each hundred seeds must include every
// kind of fault. Otherwise they would prove little.
TEST(TopologySimTest, AtMostOneDocumentIsChosenForEachVersion) {
  if (const std::optional<uint64_t> seed = OneSeed()) {
    EXPECT_EQ(SimulateTopology(*seed).problem, "");
    return;
  }
  TopologySimulation all;
  const uint64_t seeds = SeedCount(100);
  for (uint64_t first = 0; first < seeds; first += 100) {
    TopologySimulation hundred;
    for (uint64_t seed = first; seed < first + 100; ++seed) {
      const TopologySimulation run = SimulateTopology(seed);
      ASSERT_EQ(run.problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
      hundred.Add(run);
    }
    EXPECT_GT(hundred.Least(), 0U) << "seeds from " << first << ": " << hundred.Text();
    all.Add(hundred);
  }
  std::printf("%llu seeds: %s\n", static_cast<unsigned long long>(seeds), all.Text().c_str());
}

}  // namespace
}  // namespace cloakroom
