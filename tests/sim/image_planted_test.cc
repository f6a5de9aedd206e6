// Does the simulation of images find bugs? A planted bug must be found within kSeedsMax seeds.

#include <gtest/gtest.h>

#include <cstdint>
#include <cstdio>

#include "store/base/inject_bug.h"
#include "tests/sim/image_simulation.h"

namespace cloakroom {
namespace {

constexpr uint64_t kSeedsMax = 1000;

void ExpectFound(Bug bug, const char* name) {
  injected_bug = bug;
  for (uint64_t seed = 1; seed <= kSeedsMax; ++seed) {
    const ImageRun run = SimulateImage(seed);
    if (run.problem.empty()) continue;
    std::printf("%s: found by seed %llu: %s\n", name, static_cast<unsigned long long>(seed),
                run.problem.c_str());
    injected_bug = Bug::kNone;
    return;
  }
  injected_bug = Bug::kNone;
  FAIL() << "not found in " << kSeedsMax << " seeds";
}

TEST(ImagePlantedTest, APreImageThatIsMissedIsFound) {
  ExpectFound(Bug::kMissesPreImage, "PreImageMissed");
}

TEST(ImagePlantedTest, FieldsThatExpireBeforeTheirTurnAreMissed) {
  ExpectFound(Bug::kMissesExpiringFields, "ExpiringFieldsMissed");
}

// The simulation must find nothing without an injected bug. Otherwise any other fault of the
// library would pass for the injected bug.
TEST(ImagePlantedTest, NothingIsFoundWhereNothingIsPlanted) {
  for (uint64_t seed = 1; seed <= 30; ++seed) EXPECT_EQ(SimulateImage(seed).problem, "") << seed;
}

}  // namespace
}  // namespace cloakroom
