// Would the tests notice a wrong protocol? Each bug that is planted here leaves out one of its
// rules.

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "tests/sim/failover/topology_scenarios.h"
#include "tests/sim/failover/topology_simulation.h"
#include "tests/sim/plant_search.h"

namespace cloakroom {
namespace {

std::string ByChance(uint64_t seed) { return SimulateTopology(seed).problem; }

/// What finds `bug`. Chance does not find all of them within a thousand seeds.
auto FinderOf(Bug bug) {
  switch (bug) {
    case Bug::kReusesBallots:
      return RestartedProposer;
    case Bug::kAcceptRaisesNoPromise:
      return LateAccept;
    case Bug::kForgetsPromise:
      return RestartedVoter;
    case Bug::kSkipsFoundQuorums:
      return StaleProposer;
    case Bug::kConfirmsVotersAtOnce:
      return FormerVotersGone;
    default:
      return ByChance;
  }
}

using TopologyPlantedTest = PlantSearch;

TEST_P(TopologyPlantedTest, IsFound) { ExpectFound(FinderOf(GetParam().first)); }

INSTANTIATE_TEST_SUITE_P(
    Each, TopologyPlantedTest,
    testing::Values(std::pair(Bug::kReusesBallots, "ReusesBallots"),
                    std::pair(Bug::kAcceptRaisesNoPromise, "AcceptRaisesNoPromise"),
                    std::pair(Bug::kForgetsPromise, "ForgetsPromise"),
                    std::pair(Bug::kIgnoresUnfinished, "IgnoresUnfinished"),
                    std::pair(Bug::kSkipsFoundQuorums, "SkipsFoundQuorums"),
                    std::pair(Bug::kIgnoresFormerVoters, "IgnoresFormerVoters"),
                    std::pair(Bug::kIgnoresNewVoters, "IgnoresNewVoters"),
                    std::pair(Bug::kConfirmsVotersAtOnce, "ConfirmsVotersAtOnce"),
                    std::pair(Bug::kKeepsIdOfLostDisk, "KeepsIdOfLostDisk")),
    [](const auto& param_info) { return std::string(param_info.param.second); });

// Nothing may be found without an injected bug. Otherwise any other fault of the library would pass
// for the injected bug.
TEST(TopologyNotPlantedTest, NothingIsFoundWhereNothingIsPlanted) {
  for (uint64_t seed = 0; seed < 50; ++seed)
    for (const auto& finder :
         {ByChance, LateAccept, RestartedVoter, RestartedProposer, StaleProposer, FormerVotersGone})
      EXPECT_EQ(finder(seed), "") << seed;
}

}  // namespace
}  // namespace cloakroom
