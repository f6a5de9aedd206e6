// Does the simulation of images find bugs? A planted bug must be found within kSeedsMax seeds.

#include <gtest/gtest.h>

#include <cstdint>

#include "tests/sim/image_simulation.h"
#include "tests/sim/plant_search.h"

namespace cloakroom {
namespace {

using ImagePlantedTest = PlantSearch;

TEST_P(ImagePlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) { return SimulateImage(seed).problem; });
}

INSTANTIATE_TEST_SUITE_P(
    Each, ImagePlantedTest,
    testing::Values(std::pair(Bug::kMissesOldValue, "MissesPreImage"),
                    std::pair(Bug::kMissesExpiringFields, "MissesExpiringFields")),
    [](const auto& param_info) { return std::string(param_info.param.second); });

// The simulation must find nothing without an injected bug. Otherwise any other fault of the
// library would pass for the injected bug.
TEST(ImageNotPlantedTest, NothingIsFoundWhereNothingIsPlanted) {
  for (uint64_t seed = 1; seed <= 30; ++seed) EXPECT_EQ(SimulateImage(seed).problem, "") << seed;
}

}  // namespace
}  // namespace cloakroom
