// Would the unit tests notice a wrong protocol of leases, failovers and logins? Each bug that is
// planted here leaves out a rule whose lack hardly ever does harm by chance.

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <sys/wait.h>

#include <cstdlib>
#include <string>
#include <utility>

#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

constexpr const char* kVariable = "CLOAKROOM_BUG";

/// This process may be one that PlantedRuleTest has started.
const bool kPlants = [] {
  const char* const bug = std::getenv(kVariable);
  if (bug != nullptr) injected_bug = static_cast<Bug>(std::atoi(bug));
  return bug != nullptr;
}();

/// Whether the test `name` of this program succeeds with `bug`.
bool Succeeds(const char* name, Bug bug) {
  const std::string command =
      fmt::format("{}={} '{}' --gtest_filter={} >/dev/null", kVariable, static_cast<int>(bug),
                  testing::internal::GetArgvs()[0], name);
  const int status = std::system(command.c_str());
  return WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

class PlantedRuleTest : public testing::TestWithParam<std::pair<Bug, const char*>> {};

TEST_P(PlantedRuleTest, IsFound) {
  EXPECT_TRUE(Succeeds(GetParam().second, Bug::kNone));
  EXPECT_FALSE(Succeeds(GetParam().second, GetParam().first));
}

INSTANTIATE_TEST_SUITE_P(
    Each, PlantedRuleTest,
    testing::Values(
        std::pair(Bug::kForgetsGrants, "LeaseTest.AVoterGrantsNothingAfterItsStart"),
        std::pair(Bug::kGrantsOldEpochs, "LeaseTest.AVoterRefusesOtherEpochsAndLists"),
        std::pair(Bug::kIgnoresList, "LeaseTest.AVoterRefusesOtherEpochsAndLists"),
        std::pair(Bug::kAsksNewVotersAtOnce, "LeaseTest.APrimaryWaitsBeforeItAsksNewVoters"),
        std::pair(Bug::kTrustsClocks, "LeaseTest.HoldsWhileAQuorumGrantsIt"),
        std::pair(Bug::kOneReplicaSuffices, "ReplicasInStepTest.EveryReplicaMustConfirm"),
        std::pair(Bug::kForgetsStruckOutAtOnce,
                  "ReplicasInStepTest.ALateReplicaIsStruckOutAndStillAwaited"),
        std::pair(Bug::kPromisesWithoutLastingReplica,
                  "ReplicasInStepTest.NothingIsPromisedWhileNoReplicaStays"),
        std::pair(Bug::kKeepsUnreachableInSync,
                  "ElectionTest.ASilentReplicaIsAwaitedForAMomentAndStruckOut"),
        std::pair(Bug::kForgetsFence, "ClusterMemberTest.AFenceOutlastsTheProcess"),
        std::pair(Bug::kIgnoresFence, "ClusterMemberTest.AFenceOutlastsTheProcess"),
        std::pair(Bug::kKeepsIncarnation,
                  "ClusterMemberTest.AReplicaThatGivesUpItsRecordsBeginsANewIncarnation"),
        std::pair(Bug::kInsertsSuccessorTwice, "FarLoginTest.ARepeatedArrivalChangesNothing")));

}  // namespace
}  // namespace cloakroom
