// Does the simulation find bugs? Each that is planted here must be found within 1,000 seeds.

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>

#include "store/base/inject_bug.h"
#include "tests/sim/plant_search.h"
#include "tests/sim/store_simulation.h"

namespace cloakroom {
namespace {

class StorePlantedTest : public PlantSearch {};

TEST_P(StorePlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) { return SimulateStore(seed).problem; });
}

INSTANTIATE_TEST_SUITE_P(
    Each, StorePlantedTest,
    testing::Values(std::pair(Bug::kSkipsSync, "SkipsSync"),
                    std::pair(Bug::kSkipsDirectorySync, "SkipsDirectorySync"),
                    std::pair(Bug::kMissesOldValue, "MissesPreImage"),
                    std::pair(Bug::kReplaysTailTwice, "ReplaysTailTwice"),
                    std::pair(Bug::kKeepsMarkOutOfSnapshot, "KeepsMarkOutOfImage"),
                    std::pair(Bug::kAcceptsTornRecord, "AcceptsTornRecord"),
                    std::pair(Bug::kLosesTombstones, "LosesTombstones"),
                    std::pair(Bug::kFollowsWallClock, "FollowsWallClock"),
                    std::pair(Bug::kCountsUnsyncedAsSynced, "CountsUnsyncedAsSynced")),
    [](const auto& param_info) { return std::string(param_info.param.second); });

// The simulation must find nothing without an injected bug. Otherwise any other fault of the
// library would pass for the injected bug.
TEST(StoreNotPlantedTest, NothingIsFoundWhereNothingIsPlanted) {
  for (uint64_t seed = 0; seed < 200; ++seed) EXPECT_EQ(SimulateStore(seed).problem, "") << seed;
}

}  // namespace
}  // namespace cloakroom
