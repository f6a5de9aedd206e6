// Would the simulation notice a cluster that breaks its word? Each bug that is planted here leaves
// out one rule. Those of whole nodes were in a released version.

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <utility>

#include "tests/sim/cluster/busy_nodes.h"
#include "tests/sim/cluster/disk_faults.h"
#include "tests/sim/cluster/large_cluster.h"
#include "tests/sim/cluster/lost_nodes.h"
#include "tests/sim/cluster/restores.h"
#include "tests/sim/cluster/rollouts.h"
#include "tests/sim/cluster/simulation.h"
#include "tests/sim/cluster/standby_region.h"
#include "tests/sim/cluster/subscriber_counts.h"
#include "tests/sim/plant_search.h"

namespace cloakroom {
namespace {

using ClusterPlantedTest = PlantSearch;

/// The fault that shows a bug most often. Among all faults, some bugs take hundreds of seeds.
std::string_view FaultFor(Bug bug) {
  switch (bug) {
    case Bug::kTrustsCopiedDirectory:
      return "put back";
    case Bug::kServesUnappointed:
    case Bug::kHurriesAfterRestart:
      return "tail";
    case Bug::kWaitsForLostWrite:
      return "isolate";
    case Bug::kTrustsLateReply:
      return "mute";
    case Bug::kMovesBeforeCopiesHaveIt:
    case Bug::kMovesLoginTooEarly:
    case Bug::kSendsBeforeSafe:
    case Bug::kAnswersBeforeSafe:
      return "doom";
    case Bug::kLosesLoginAtHandOver:
    case Bug::kClaimSurvivesMove:
    case Bug::kCountsForeignRows:
    case Bug::kRepeatsTransactionPart:
    case Bug::kInvalidationOvertakes:
      return ClusterOptions::kNoFault;
    default:
      return {};
  }
}

/// A seed counts only if it passes without the bug.
std::string ProblemOfBug(uint64_t seed, std::string_view workload = {}) {
  const ClusterOptions options{.fault = FaultFor(injected_bug), .workload = workload};
  std::string problem = SimulateCluster(seed, options).problem;
  if (problem.empty()) return problem;
  const Bug bug = std::exchange(injected_bug, Bug::kNone);
  const bool is_its_fault = SimulateCluster(seed, options).problem.empty();
  injected_bug = bug;
  return is_its_fault ? problem : std::string();
}

TEST_P(ClusterPlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) { return ProblemOfBug(seed); });
}

const auto kName = [](const auto& param_info) { return std::string(param_info.param.second); };

INSTANTIATE_TEST_SUITE_P(
    Nodes, ClusterPlantedTest,
    testing::Values(std::pair(Bug::kServesUnappointed, "FeedsUnappointed"),
                    std::pair(Bug::kTrustsCopiedDirectory, "TrustsCopiedDirectory"),
                    std::pair(Bug::kHurriesAfterRestart, "HurriesAfterRestart"),
                    std::pair(Bug::kAdmitsClone, "AdmitsClone"),
                    std::pair(Bug::kDetourHasNoTarget, "DetourHasNoTarget"),
                    std::pair(Bug::kStaysOnDetour, "StaysOnDetour"),
                    std::pair(Bug::kAnswersBeforeTopology, "AnswersBeforeTopology"),
                    std::pair(Bug::kWaitsForLostWrite, "WaitsForLostWrite"),
                    std::pair(Bug::kTrustsLateReply, "TrustsLateReply"),
                    std::pair(Bug::kLosesLoginAtHandOver, "LosesLoginAtHandOver")),
    kName);

INSTANTIATE_TEST_SUITE_P(
    Slots, ClusterPlantedTest,
    testing::Values(std::pair(Bug::kMovesDespiteFailover, "MovesDespiteFailover"),
                    std::pair(Bug::kMovesBeforeCopiesHaveIt, "MovesBeforeCopiesHaveIt"),
                    std::pair(Bug::kDropsLastChanges, "DropsLastChanges"),
                    std::pair(Bug::kSweepsBeforeItMoved, "SweepsBeforeItMoved"),
                    std::pair(Bug::kLeavesTombstones, "LeavesTombstones"),
                    std::pair(Bug::kSendsAbsoluteTimes, "SendsAbsoluteTimes"),
                    std::pair(Bug::kForgetsRefusedLogin, "ForgetsRefusedLogin"),
                    std::pair(Bug::kMovesLoginTooEarly, "MovesLoginTooEarly")),
    kName);

using BusyPlantedTest = PlantSearch;

TEST_P(BusyPlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) { return SimulateBusyNodes(seed).problem; });
}

INSTANTIATE_TEST_SUITE_P(
    Busy, BusyPlantedTest,
    testing::Values(std::pair(Bug::kIgnoresBusyNotice, "IgnoresBusyNotice"),
                    std::pair(Bug::kBusyForever, "BusyForever"),
                    std::pair(Bug::kCountsOwnStall, "CountsOwnStall"),
                    std::pair(Bug::kScriptStarvesListeners, "ScriptStarvesListeners"),
                    std::pair(Bug::kScriptsDelayHandOver, "ScriptsDelayHandOver"),
                    std::pair(Bug::kSuccessorRunsScripts, "SuccessorRunsScripts"),
                    std::pair(Bug::kCallsWaitSerially, "CallsWaitSerially"),
                    std::pair(Bug::kScriptBlocksFailover, "ScriptBlocksFailover"),
                    std::pair(Bug::kResendsFatalRequest, "ResendsFatalRequest")),
    kName);

using ManyNodesPlantedTest = PlantSearch;

TEST_P(ManyNodesPlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) { return SimulateLargeCluster(seed, 30, false).problem; });
}

INSTANTIATE_TEST_SUITE_P(ManyNodes, ManyNodesPlantedTest,
                         testing::Values(std::pair(Bug::kIgnoresVoterReports,
                                                   "IgnoresVoterReports"),
                                         std::pair(Bug::kBatchesNoChanges, "BatchesNoChanges"),
                                         std::pair(Bug::kProbesOnlyInRotation, "ProbesOnlyInTurn")),
                         kName);

using WorkloadPlantedTest = PlantSearch;

// The prefix of each instantiation names the workload that must find its bugs.
TEST_P(WorkloadPlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) {
    const std::string_view suite = testing::UnitTest::GetInstance()->current_test_suite()->name();
    return ProblemOfBug(seed, suite.substr(0, suite.find('/')));
  });
}

INSTANTIATE_TEST_SUITE_P(Renames, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kKeepsNoReceipt, "KeepsNoReceipt"),
                                         std::pair(Bug::kUnlocksUnasked, "UnlocksUnasked"),
                                         std::pair(Bug::kReadsOutgoingValue, "ReadsLeavingValue"),
                                         std::pair(Bug::kSendsBeforeSafe, "SendsBeforeSafe"),
                                         std::pair(Bug::kAnswersBeforeSafe, "AnswersBeforeSafe"),
                                         std::pair(Bug::kIgnoresNumbers, "IgnoresNumbers")),
                         kName);

INSTANTIATE_TEST_SUITE_P(Unread, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kReplicaSkipsSlide, "ReplicaSkipsSlide")),
                         kName);
INSTANTIATE_TEST_SUITE_P(Admission, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kAdmitsAgain, "AdmitsAgain")), kName);
INSTANTIATE_TEST_SUITE_P(QueuedLogins, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kForgetsQueueTime, "ForgetsQueueTime")),
                         kName);

INSTANTIATE_TEST_SUITE_P(Streams, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kForgetsPinnedIds, "ForgetsPinnedIds")),
                         kName);

INSTANTIATE_TEST_SUITE_P(Groups, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kMovesWithoutPending,
                                                   "MovesWithoutPending"),
                                         std::pair(Bug::kFailsWaitingReader, "FailsWaitingReader")),
                         kName);

INSTANTIATE_TEST_SUITE_P(Transactions, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kRepeatsTransactionPart, "RepeatsPart")),
                         kName);

INSTANTIATE_TEST_SUITE_P(
    Caches, WorkloadPlantedTest,
    testing::Values(std::pair(Bug::kKeepsCacheAfterLoss, "KeepsCacheAfterLoss"),
                    std::pair(Bug::kInvalidationOvertakes, "InvalidationOvertakes")),
    kName);

INSTANTIATE_TEST_SUITE_P(Scripts, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kForgetsScripts, "ForgetsScripts")), kName);

INSTANTIATE_TEST_SUITE_P(Rows, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kSendsBeforeSafe, "SendsBeforeSafe"),
                                         std::pair(Bug::kAnswersBeforeSafe, "AnswersBeforeSafe"),
                                         std::pair(Bug::kIgnoresNumbers, "IgnoresNumbers"),
                                         std::pair(Bug::kIgnoresVersions, "IgnoresVersions"),
                                         std::pair(Bug::kTakesOldAnswer, "TakesOldAnswer"),
                                         std::pair(Bug::kFreesWhileClaiming, "FreesWhileClaiming"),
                                         std::pair(Bug::kClaimSurvivesMove, "ClaimSurvivesMove"),
                                         std::pair(Bug::kCountsForeignRows, "CountsForeignRows"),
                                         std::pair(Bug::kStealsClaimedValue, "AskerFrees")),
                         kName);

INSTANTIATE_TEST_SUITE_P(Outages, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kMovesBeforeSync, "MovesBeforeSync")),
                         kName);
INSTANTIATE_TEST_SUITE_P(LatePuts, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kMoveForgetsEarlierIds,
                                                   "MoveForgetsEarlierIds")),
                         kName);
INSTANTIATE_TEST_SUITE_P(LateSaves, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kSavesOverLogout, "SavesOverLogout")),
                         kName);
INSTANTIATE_TEST_SUITE_P(Remembered, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kMoveForgetsRemembered,
                                                   "MoveForgetsRemembered"),
                                         std::pair(Bug::kTabsResumeApart, "TabsResumeApart"),
                                         std::pair(Bug::kResumeKeepsMark, "ResumeKeepsMark"),
                                         std::pair(Bug::kResumeMeetsOwnId, "ResumeMeetsOwnId")),
                         kName);
INSTANTIATE_TEST_SUITE_P(
    TimedOut, WorkloadPlantedTest,
    testing::Values(std::pair(Bug::kRunningSessionGivesWay, "RunningSessionGivesWay"),
                    std::pair(Bug::kTimedOutBlocksLogin, "TimedOutBlocksLogin")),
    kName);
INSTANTIATE_TEST_SUITE_P(Presets, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kPresetHidesSecret, "PresetHidesSecret"),
                                         std::pair(Bug::kPresetHidesUpdate, "PresetHidesUpdate")),
                         kName);
INSTANTIATE_TEST_SUITE_P(
    TimeLimits, WorkloadPlantedTest,
    testing::Values(std::pair(Bug::kScriptLosesLease, "ScriptLosesLease"),
                    std::pair(Bug::kWaitsWhenCutOff, "WaitsWhenCutOff"),
                    std::pair(Bug::kPipelineWaitsSerially, "PipelineWaitsSerially"),
                    std::pair(Bug::kServesKeysByRole, "ServesKeysByRole"),
                    std::pair(Bug::kTrustsOldHeartbeats, "TrustsOldHeartbeats")),
    kName);
INSTANTIATE_TEST_SUITE_P(
    Seen, WorkloadPlantedTest,
    testing::Values(std::pair(Bug::kUpdateReusesVersion, "UpdateReusesVersion"),
                    std::pair(Bug::kUpdateSkipsAbsent, "UpdateSkipsAbsent"),
                    std::pair(Bug::kRestartForgetsUpdates, "RestartForgetsUpdates")),
    kName);
INSTANTIATE_TEST_SUITE_P(
    Phones, WorkloadPlantedTest,
    testing::Values(std::pair(Bug::kFirstUseIsAsynchronous, "FirstUseIsAsynchronous"),
                    std::pair(Bug::kSecondUseOvertakes, "SecondUseOvertakes"),
                    std::pair(Bug::kReplicaHidesFirstUse, "ReplicaHidesFirstUse"),
                    std::pair(Bug::kMoveForgetsRepeat, "MoveForgetsRepeat"),
                    std::pair(Bug::kRepeatKeepsSuccessor, "RepeatKeepsSuccessor")),
    kName);
INSTANTIATE_TEST_SUITE_P(Pauses, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kLogsWhilePaused, "LogsWhilePaused")),
                         kName);
INSTANTIATE_TEST_SUITE_P(StaleLogins, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kLoginOutlivesRevocation,
                                                   "LoginOutlivesRevocation")),
                         kName);
INSTANTIATE_TEST_SUITE_P(
    Blocks, WorkloadPlantedTest,
    testing::Values(std::pair(Bug::kArrivalIgnoresBlock, "ArrivalIgnoresBlock"),
                    std::pair(Bug::kScatteredIgnoresBlock, "ScatteredIgnoresBlock"),
                    std::pair(Bug::kBlocksInOneRound, "BlocksInOneRound")),
    kName);
INSTANTIATE_TEST_SUITE_P(
    Updates, WorkloadPlantedTest,
    testing::Values(std::pair(Bug::kMissesSessionInTransit, "MissesSessionInTransit"),
                    std::pair(Bug::kRotationUndoesUpdate, "RotationUndoesUpdate")),
    kName);
INSTANTIATE_TEST_SUITE_P(FinalUpdates, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kRevokesWithoutSync, "RevokesWithoutSync")),
                         kName);
INSTANTIATE_TEST_SUITE_P(Transit, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kMissesSessionInTransit,
                                                   "MissesSessionInTransit")),
                         kName);
INSTANTIATE_TEST_SUITE_P(Sockets, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kMissesSessionInTransit,
                                                   "MissesSessionInTransit"),
                                         std::pair(Bug::kReportsMovingCopy, "ReportsMovingCopy")),
                         kName);
INSTANTIATE_TEST_SUITE_P(Backups, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kBackupSkipsPause, "BackupSkipsPause"),
                                         std::pair(Bug::kBackupMixesTopologies,
                                                   "BackupMixesTopologies")),
                         kName);
INSTANTIATE_TEST_SUITE_P(ReplicaReads, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kDropsReaderEarly, "DropsReaderEarly"),
                                         std::pair(Bug::kHandsOverWithoutRecall,
                                                   "HandsOverWithoutRecall"),
                                         std::pair(Bug::kMovesWithoutRecall, "MovesWithoutRecall"),
                                         std::pair(Bug::kReplicaSkipsSlide, "ReplicaSkipsSlide")),
                         kName);
INSTANTIATE_TEST_SUITE_P(Caps, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kCapMissesSession, "CapMissesSession")),
                         kName);
INSTANTIATE_TEST_SUITE_P(Atomic, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kScriptLeavesShardOut,
                                                   "ScriptLeavesShardOut")),
                         kName);
INSTANTIATE_TEST_SUITE_P(FirstStray, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kMissesFirstScattered, "MissesFirstStray")),
                         kName);
INSTANTIATE_TEST_SUITE_P(Databases, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kBindingSkipsShards, "BindingSkipsShards")),
                         kName);
INSTANTIATE_TEST_SUITE_P(Pipelines, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kPipelineOvertakes, "PipelineOvertakes")),
                         kName);
INSTANTIATE_TEST_SUITE_P(Detours, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kServesAbandonedLink,
                                                   "ServesAbandonedLink")),
                         kName);
INSTANTIATE_TEST_SUITE_P(LateRevocations, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kRunsLateRevocation, "RunsLateRevocation"),
                                         std::pair(Bug::kRepeatsAbandonedCommand,
                                                   "RepeatsAbandonedCommand")),
                         kName);
INSTANTIATE_TEST_SUITE_P(LostUpdates, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kUpdateSkipsAlike, "UpdateSkipsAlike")),
                         kName);
INSTANTIATE_TEST_SUITE_P(Refusals, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kEvictsForRefusedLogin,
                                                   "EvictsForRefusedLogin")),
                         kName);
INSTANTIATE_TEST_SUITE_P(FinalEvictions, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kEvictionIsAsynchronous,
                                                   "EvictionIsAsynchronous")),
                         kName);
INSTANTIATE_TEST_SUITE_P(FinalRevocations, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kRevokesWithoutSync, "RevokesWithoutSync")),
                         kName);
INSTANTIATE_TEST_SUITE_P(Pages, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kScansByToken, "ScansByToken")), kName);
INSTANTIATE_TEST_SUITE_P(Except, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kEndsSparedDevice, "EndsSparedDevice"),
                                         std::pair(Bug::kExceptStopsAtReturn,
                                                   "ExceptStopsAtReturn")),
                         kName);
INSTANTIATE_TEST_SUITE_P(SlowReaders, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kIgnoresClientBudget,
                                                   "IgnoresClientBudget")),
                         kName);
INSTANTIATE_TEST_SUITE_P(Memory, WorkloadPlantedTest,
                         testing::Values(std::pair(Bug::kDeleteNeedsMemory, "DeleteNeedsMemory")),
                         kName);

using DiskPlantedTest = PlantSearch;

TEST_P(DiskPlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) { return SimulateDiskFault(seed).problem; });
}

INSTANTIATE_TEST_SUITE_P(Disks, DiskPlantedTest,
                         testing::Values(std::pair(Bug::kIgnoresHungDisk, "IgnoresHungDisk"),
                                         std::pair(Bug::kLeadsOnlyWithSpace, "LeadsOnlyWithSpace"),
                                         std::pair(Bug::kFlapsOnSlowDisks, "FlapsOnSlowDisks")),
                         kName);

using RestorePlantedTest = PlantSearch;

TEST_P(RestorePlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) { return SimulateRestore(seed).problem; });
}

INSTANTIATE_TEST_SUITE_P(Restores, RestorePlantedTest,
                         testing::Values(std::pair(Bug::kRestoreAnswersEarly, "AnswersEarly"),
                                         std::pair(Bug::kRestoreSettlesEarly, "SettlesEarly"),
                                         std::pair(Bug::kRestoreLetsSlotsMove, "LetsSlotsMove")),
                         kName);

using LostNodesPlantedTest = PlantSearch;

TEST_P(LostNodesPlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) { return SimulateLostNodes(seed).problem; });
}

INSTANTIATE_TEST_SUITE_P(LostNodes, LostNodesPlantedTest,
                         testing::Values(std::pair(Bug::kIssuesIdsEarly, "IssuesIdsEarly"),
                                         std::pair(Bug::kSplitsDespiteRefusals,
                                                   "SplitsDespiteRefusals")),
                         kName);

using RollbackPlantedTest = PlantSearch;

TEST_P(RollbackPlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) { return SimulateRollback(seed).problem; });
}

INSTANTIATE_TEST_SUITE_P(Rollbacks, RollbackPlantedTest,
                         testing::Values(std::pair(Bug::kUndoesRollback, "UndoesRollback"),
                                         std::pair(Bug::kOutdatedKeepsSessions,
                                                   "OutdatedKeepsSessions")),
                         kName);

using RolloutPlantedTest = PlantSearch;

TEST_P(RolloutPlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) { return SimulateRollout(seed, false).problem; });
}

INSTANTIATE_TEST_SUITE_P(
    Rollouts, RolloutPlantedTest,
    testing::Values(std::pair(Bug::kHandsOverUnreached, "HandsOverUnreached"),
                    std::pair(Bug::kReadyBesideOnlyCopy, "ReadyBesideOnlyCopy"),
                    std::pair(Bug::kTrustsUnrecordedPassword, "TrustsUnrecordedPassword")),
    kName);

using StandbyPlantedTest = PlantSearch;

TEST_P(StandbyPlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) { return SimulateStandbyRegion(seed).problem; });
}

INSTANTIATE_TEST_SUITE_P(
    Standbys, StandbyPlantedTest,
    testing::Values(std::pair(Bug::kStandbyVotes, "StandbyVotes"),
                    std::pair(Bug::kElectsStandby, "ElectsStandby"),
                    std::pair(Bug::kCountsStandby, "CountsStandby"),
                    std::pair(Bug::kPromotesBesidePrimary, "PromotesBesidePrimary"),
                    std::pair(Bug::kPromotesWithoutSlots, "PromotesWithoutSlots"),
                    std::pair(Bug::kIgnoresSupersession, "IgnoresSupersession"),
                    std::pair(Bug::kServesBeforeAsking, "ServesBeforeAsking"),
                    std::pair(Bug::kDropsCopyForResync, "DropsCopyForResync"),
                    std::pair(Bug::kMovesBeforeStandby, "MovesBeforeStandby"),
                    std::pair(Bug::kRestartsStandbyLag, "RestartsStandbyLag"),
                    std::pair(Bug::kPromotedRejoins, "PromotedRejoins")),
    kName);

using MaintenancePlantedTest = PlantSearch;

TEST_P(MaintenancePlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) { return SimulateMaintenance(seed).problem; });
}

INSTANTIATE_TEST_SUITE_P(
    Maintenance, MaintenancePlantedTest,
    testing::Values(std::pair(Bug::kSplitsForReplacement, "SplitsForReplacement"),
                    std::pair(Bug::kIgnoresOtherSecrets, "IgnoresOtherSecrets"),
                    std::pair(Bug::kReportsWarningsOnce, "ReportsWarningsOnce"),
                    std::pair(Bug::kForgetsCopyOut, "ForgetsCopyOut")),
    kName);

using SubscriberCountsPlantedTest = PlantSearch;

TEST_P(SubscriberCountsPlantedTest, IsFound) {
  ExpectFound([](uint64_t seed) { return SimulateSubscriberCounts(seed).problem; });
}

INSTANTIATE_TEST_SUITE_P(
    PubSub, SubscriberCountsPlantedTest,
    testing::Values(std::pair(Bug::kSkipsLostSubscriptions, "SkipsLostSubscriptions"),
                    std::pair(Bug::kKeepsOldSubscriptions, "KeepsOldSubscriptions"),
                    std::pair(Bug::kCountsWithoutRefresh, "CountsWithoutRefresh")),
    kName);

using HistoryPlantedTest = PlantSearch;

// The histories of the shared keys suffice to show that a move has lost a write.
TEST_P(HistoryPlantedTest, IsNotLinearizable) {
  ExpectFound([](uint64_t seed) {
    const std::string problem =
        SimulateCluster(seed, {.fault = ClusterOptions::kNoFault, .workload = "SharedKeys"})
            .problem;
    return problem.find("is not linearizable") == std::string::npos ? "" : problem;
  });
}

INSTANTIATE_TEST_SUITE_P(Slots, HistoryPlantedTest,
                         testing::Values(std::pair(Bug::kDropsLastChanges, "DropsLastChanges")),
                         kName);

}  // namespace
}  // namespace cloakroom
