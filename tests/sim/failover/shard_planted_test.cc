// Would the simulation notice a wrong protocol of leases and failovers? Each bug that is planted
// here leaves out one of its rules. rules_planted_test has those that chance does not find.

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "tests/sim/failover/shard_simulation.h"
#include "tests/sim/plant_search.h"

namespace cloakroom {
namespace {

using ShardPlantedTest = PlantSearch;

TEST_P(ShardPlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) { return SimulateShard(seed).problem; });
}

INSTANTIATE_TEST_SUITE_P(Each, ShardPlantedTest,
                         testing::Values(std::pair(Bug::kGrantsTwice, "GrantsTwice"),
                                         std::pair(Bug::kCountsLostLog, "CountsLostLog"),
                                         std::pair(Bug::kAppointsStruckOut, "AppointsStruckOut"),
                                         std::pair(Bug::kServesAfterRestart, "ServesAfterRestart")),
                         [](const auto& param_info) {
                           return std::string(param_info.param.second);
                         });

}  // namespace
}  // namespace cloakroom
