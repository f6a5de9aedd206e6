// Does the simulation find bugs? Each that is planted here must be found within 1,000 seeds.

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>

#include "store/base/inject_bug.h"
#include "tests/sim/plant_search.h"
#include "tests/sim/replication/replication_simulation.h"

namespace cloakroom {
namespace {

class ReplicationPlantedTest : public PlantSearch {};

TEST_P(ReplicationPlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) { return SimulateReplication(seed).problem; });
}

INSTANTIATE_TEST_SUITE_P(
    Each, ReplicationPlantedTest,
    testing::Values(std::pair(Bug::kIgnoresEpoch, "IgnoresEpoch"),
                    std::pair(Bug::kSkipsRecord, "SkipsRecord"),
                    std::pair(Bug::kIgnoresOverrun, "IgnoresOverrun"),
                    std::pair(Bug::kAcksBeforeApply, "AcksBeforeApply"),
                    std::pair(Bug::kRepliesBeforeReplicas, "RepliesBeforeReplicas"),
                    std::pair(Bug::kExpiresByOwnClock, "ExpiresByOwnClock"),
                    std::pair(Bug::kIgnoresDeadline, "IgnoresDeadline"),
                    std::pair(Bug::kKeepsStateOverSync, "KeepsStateOverSync"),
                    std::pair(Bug::kKeepsHistoryAtStart, "KeepsHistoryAtStart"),
                    std::pair(Bug::kKeepsHistoryAtPromotion, "KeepsHistoryAtPromotion"),
                    std::pair(Bug::kForgetsLineage, "ForgetsLineage"),
                    std::pair(Bug::kIgnoresSyncMark, "IgnoresSyncMark"),
                    std::pair(Bug::kSkipsDivergedRecords, "SkipsDivergedRecords"),
                    std::pair(Bug::kSkipsDivergedSnapshot, "SkipsDivergedImage"),
                    std::pair(Bug::kSavesSnapshotDuringSync, "SavesImageDuringSync"),
                    std::pair(Bug::kCountsVoidDisk, "CountsVoidDisk"),
                    std::pair(Bug::kKeepsStreamsOverSync, "KeepsFeedsOverSync"),
                    std::pair(Bug::kCountsReplicaTwice, "CountsReplicaTwice"),
                    std::pair(Bug::kLeavesOutDeadByOwnClock, "LeavesOutDeadByOwnClock"),
                    std::pair(Bug::kTakesReservedForDamage, "TakesReservedForDamage"),
                    std::pair(Bug::kMissesOldValue, "MissesPreImage"),
                    std::pair(Bug::kLosesTombstones, "LosesTombstones"),
                    std::pair(Bug::kForgetsHandOver, "ForgetsHandOver"),
                    std::pair(Bug::kFollowsWallClock, "FollowsWallClock")),
    [](const auto& param_info) { return std::string(param_info.param.second); });

// The simulation must find nothing without an injected bug. Otherwise any other fault of the
// library would pass for the injected bug.
TEST(ReplicationNotPlantedTest, NothingIsFoundWhereNothingIsPlanted) {
  for (uint64_t seed = 0; seed < 200; ++seed)
    EXPECT_EQ(SimulateReplication(seed).problem, "") << seed;
}

}  // namespace
}  // namespace cloakroom
