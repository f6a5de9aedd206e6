// Would the simulation notice that slots move in a wrong way? Each bug that is planted here leaves
// out one of the rules.

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "tests/sim/plant_search.h"
#include "tests/sim/slots_simulation.h"

namespace cloakroom {
namespace {

using SlotsPlantedTest = PlantSearch;

TEST_P(SlotsPlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) { return SimulateSlots(seed).problem; });
}

INSTANTIATE_TEST_SUITE_P(
    Each, SlotsPlantedTest,
    testing::Values(std::pair(Bug::kTakesSecondTarget, "TakesSecondTarget"),
                    std::pair(Bug::kMovesDespiteFailover, "MovesDespiteFailover"),
                    std::pair(Bug::kMovesBeforeCopiesHaveIt, "MovesBeforeCopiesHaveIt"),
                    std::pair(Bug::kDropsLastChanges, "DropsLastChanges"),
                    std::pair(Bug::kSweepsBeforeItMoved, "SweepsBeforeItMoved"),
                    std::pair(Bug::kLeavesTombstones, "LeavesTombstones"),
                    std::pair(Bug::kSendsAbsoluteTimes, "SendsAbsoluteTimes"),
                    std::pair(Bug::kInsertsSuccessorTwice, "InsertsSuccessorTwice"),
                    std::pair(Bug::kForgetsRefusedLogin, "ForgetsRefusedLogin"),
                    std::pair(Bug::kMovesLoginTooEarly, "MovesLoginTooEarly")),
    [](const auto& param_info) { return std::string(param_info.param.second); });

using HistoryPlantedTest = PlantSearch;

// The histories of the shared keys suffice to show that a move has lost a write.
TEST_P(HistoryPlantedTest, IsNotLinearizable) {
  ExpectFound([](uint64_t seed) {
    const std::string problem = SimulateSlots(seed, {.only_shared_keys = true}).problem;
    return problem.find("is not linearizable") == std::string::npos ? "" : problem;
  });
  EXPECT_NE(problem(), "") << "an invariant has stopped the search";
}

INSTANTIATE_TEST_SUITE_P(
    Each, HistoryPlantedTest,
    testing::Values(std::pair(Bug::kDropsLastChanges, "DropsLastChanges"),
                    std::pair(Bug::kSweepsBeforeItMoved, "SweepsBeforeItMoved")),
    [](const auto& param_info) { return std::string(param_info.param.second); });

}  // namespace
}  // namespace cloakroom
