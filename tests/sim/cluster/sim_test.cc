#include <fmt/format.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cinttypes>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "store/cluster/failover/placement_warnings.h"
#include "tests/sim/cluster/backups.h"
#include "tests/sim/cluster/busy_nodes.h"
#include "tests/sim/cluster/crawlers.h"
#include "tests/sim/cluster/disk_faults.h"
#include "tests/sim/cluster/large_cluster.h"
#include "tests/sim/cluster/lost_nodes.h"
#include "tests/sim/cluster/restores.h"
#include "tests/sim/cluster/rollouts.h"
#include "tests/sim/cluster/simulation.h"
#include "tests/sim/cluster/standby_region.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

// If one of these had not happened, the seeds would prove little.
constexpr const char* kExpected[] = {
    // Faults.
    "stop", "kill", "kill all", "kill after a cut", "restart without a log", "hang", "isolation",
    "one-way cut", "partial cut", "split", "broken connections", "slow name", "full disk",
    "stop after a failed sync", "power cut", "lost tail", "wiped disk", "old directory", "clone",
    "new addresses for all", "late replies", "CLIENT PAUSE ALL", "CLIENT PAUSE WRITE", "maxmemory",
    "outage of a shard", "outage of all nodes", "outage of a new owner", "busy loop", "hung disk",
    "long isolation",
    // The operator.
    "add", "remove", "forget", "drain", "reweigh", "planned failover", "moves stopped or resumed",
    "replicas set", "shards set", "bandwidth set", "image", "backup", "refusal to give up",
    "rest of slots", "backups fetched", "backups saved by all shards",
    // The cluster and its clients.
    "failover", "shard made", "shard gone", "slots moved", "MOVED", "WAIT confirms", "logouts",
    "REVOKE", "REVOKEALL", "logins of visitors", "logins in doubt", "replies of all shards",
    "large values", "blocking pops", "histories", "reads that may be stale", "presets changed",
    // Rows.
    "ids", "friendships", "changes of users", "TAKEN", "deleted users", "scans of users",
    "counts of users", "dedication", "dedication undone", "row messages lost",
    "row messages doubled", "row messages late",
    // Values that go to other shards.
    "renames", "renames that fail", "deleted targets", "swaps", "moved members",
    // Transactions and scripts.
    "split transactions", "scripts called by hash",
    // Episodes.
    "rotations in a race", "logouts in episodes", "late PUTs", "stale logins refused",
    "namespaces scattered", "deletes at maxmemory", "SESSLIMIT", "durable writes", "paged lists",
    "session commands in a pipeline", "session commands in MULTI", "session commands in a script",
    "WATCH conflicts", "deep pipelines", "messages heard", "writes of accounts"};

/// Prints the seed if it fails, also by an assertion or a crash of the server.
ClusterSimulation RunSeed(uint64_t seed, std::string_view workload = {}, size_t more_nodes = 0) {
  static std::string label;
  label = fmt::format("CLOAKROOM_SIM_SEED={} {}", seed, workload);
  for (const int fatal : {SIGABRT, SIGSEGV}) {
    struct sigaction once {};
    sigaction(fatal, nullptr, &once);
    if (once.sa_handler != SIG_DFL) continue;  // a sanitizer's handler says more
    once.sa_flags = static_cast<int>(SA_RESETHAND);
    once.sa_handler = [](int /*signal*/) {
      std::ignore = write(STDERR_FILENO, label.data(), label.size());
    };
    sigaction(fatal, &once, nullptr);
  }
  const bool trace = OneSeed() && std::getenv("CLOAKROOM_SIM_TRACE") != nullptr;
  ClusterSimulation run =
      SimulateCluster(seed, {.trace = trace, .workload = workload, .more_nodes = more_nodes});
  if (!run.problem.empty()) fmt::print(stderr, "{}: {}\n", label, run.problem);
  return run;
}

/// A check that most runs pass only by its excuse tests little.
///   counts  the sums over all runs
void ExpectFewExcuses(const std::map<std::string, uint64_t>& counts) {
  constexpr uint64_t kRunsMin = 4;  // Fewer runs tell nothing about most.
  for (const auto& [what, excused] : counts) {
    if (!what.starts_with(kExcused)) continue;
    const std::string check = what.substr(kExcused.size());
    const uint64_t runs = counts.at(std::string(kChecked) + check);
    fmt::print("excused in {} of {} runs: {}\n", excused, runs, check);
    EXPECT_TRUE(2 * excused <= runs || runs < kRunsMin) << "most runs excuse: " << check;
  }
}

/// Runs every second seed below `end`, and writes a line "count what" for all that they met.
bool RunHalf(uint64_t first, uint64_t end, std::FILE* out) {
  bool all_pass = true;
  for (uint64_t seed = first; seed < end; seed += 2) {
    const ClusterSimulation run = RunSeed(seed);
    all_pass = all_pass && run.problem.empty();
    for (const auto& [what, count] : run.counts) fmt::print(out, "{} {}\n", count, what);
  }
  return std::fflush(out) == 0 && all_pass;
}

// Two processes share the seeds, because a simulation uses one core.
TEST(ClusterSimTest, WhatClientsWereToldHoldsWhateverHappens) {
  if (const std::optional<uint64_t> seed = OneSeed()) {
    EXPECT_EQ(RunSeed(*seed).problem, "");
    return;
  }
  const uint64_t seeds = SeedCount(160);
  const std::array<std::FILE*, 2> halves = {std::tmpfile(), std::tmpfile()};
  const pid_t child = fork();
  if (child == 0) std::_Exit(RunHalf(1, seeds, halves[1]) ? 0 : 1);
  EXPECT_TRUE(RunHalf(0, seeds, halves[0]));
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  ASSERT_EQ(status, 0) << "an odd seed has failed";

  std::map<std::string, uint64_t> counts;
  for (std::FILE* const half : halves) {
    std::rewind(half);
    std::array<char, 100> what{};
    for (uint64_t count = 0; std::fscanf(half, "%" SCNu64 " %99[^\n]", &count, what.data()) == 2;)
      counts[what.data()] += count;
    std::fclose(half);
  }
  for (const char* const what : kExpected) EXPECT_TRUE(counts[what] > 0 || HasFewSeeds()) << what;
  ExpectFewExcuses(counts);
  std::string text;
  for (const auto& [what, count] : counts)
    if (!what.starts_with(kChecked) && !what.starts_with(kExcused))
      text += fmt::format(", {} {}", what, count);
  fmt::print("{} seeds:{}\n", seeds, text.substr(1));
}

void RunBusyNodes(size_t more_nodes, uint64_t seeds) {
  const std::optional<uint64_t> one = OneSeed();
  const bool trace = one && std::getenv("CLOAKROOM_SIM_TRACE") != nullptr;
  for (uint64_t seed = one.value_or(0); seed < (one ? *one + 1 : seeds); ++seed)
    EXPECT_EQ(SimulateBusyNodes(seed, more_nodes, trace).problem, "")
        << "CLOAKROOM_SIM_SEED=" << seed;
}

TEST(ClusterSimTest, BusyNodesAreToldFromDeadOnes) { RunBusyNodes(0, SeedCount(36)); }
TEST(ManyNodesTest, BusyNodesAreToldFromDeadOnes) { RunBusyNodes(33, SeedCount(16)); }

using ClusterWorkloadTest = testing::TestWithParam<const char*>;

// Without other clients a run is short, so one kind meets more faults for the time.
TEST_P(ClusterWorkloadTest, Holds) {
  const std::optional<uint64_t> one = OneSeed();
  const uint64_t seeds = SeedCount(GetParam() == std::string("Rows") ? 20 : 6);
  int failures = 0;
  std::map<std::string, uint64_t> counts;
  for (uint64_t seed = one.value_or(0); seed < (one ? *one + 1 : seeds); ++seed) {
    const ClusterSimulation run = RunSeed(seed, GetParam());
    if (!run.problem.empty()) ++failures;
    for (const auto& [what, count] : run.counts) counts[what] += count;
  }
  EXPECT_EQ(failures, 0);
  ExpectFewExcuses(counts);
}

const auto kWorkloadName = [](const auto& param_info) { return std::string(param_info.param); };
INSTANTIATE_TEST_SUITE_P(Alone, ClusterWorkloadTest,
                         testing::Values("Rows", "Transit", "LatePuts", "StaleLogins", "Blocks",
                                         "Matches", "Devices", "FirstStray", "Caps", "Pipelines",
                                         "Atomic", "Memory", "Pauses", "Outages", "Pages", "Reuse",
                                         "Sockets", "Backups", "Connections", "Detours",
                                         "Evictions", "ReplicaReads", "Refusals", "Except",
                                         "FinalEvictions", "FinalRevocations", "LateRevocations",
                                         "Updates", "FinalUpdates", "Remembered", "TimedOut",
                                         "Unread", "Admission", "QueuedLogins", "Phones", "Seen",
                                         "Presets", "TimeLimits", "Databases", "LostUpdates"),
                         kWorkloadName);

INSTANTIATE_TEST_SUITE_P(Tracking, ClusterWorkloadTest, testing::Values("Caches"), kWorkloadName);

TEST(ClusterSimTest, ThePauseOfABackupEndsWithoutItsCoordinator) {
  uint64_t pauses = 0;
  for (uint64_t seed = 0; seed < SeedCount(4); ++seed) {
    ClusterSimulation run = SimulateLostCoordinator(seed);
    EXPECT_EQ(run.problem, "") << "seed " << seed;
    pauses += run.counts["pauses without a coordinator"];
  }
  EXPECT_TRUE(pauses > 0 || HasFewSeeds());
}

TEST(ClusterSimTest, ARoleLeavesAFaultyDiskOnlyForABetterOne) {
  const std::optional<uint64_t> one = OneSeed();
  const bool trace = one && std::getenv("CLOAKROOM_SIM_TRACE") != nullptr;
  for (uint64_t seed = one.value_or(0); seed < (one ? *one + 1 : SeedCount(44)); ++seed)
    EXPECT_EQ(SimulateDiskFault(seed, trace).problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
}

TEST(ClusterSimTest, LogoutsOfOneConnectionShareAnFsync) {
  const std::optional<uint64_t> one = OneSeed();
  const bool trace = one && std::getenv("CLOAKROOM_SIM_TRACE") != nullptr;
  for (uint64_t seed = one.value_or(0); seed < (one ? *one + 1 : SeedCount(12)); ++seed)
    EXPECT_EQ(SimulatePipelinedLogouts(seed, trace).problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
}

TEST(ClusterSimTest, CrawlersStopNoLogin) {
  const std::optional<uint64_t> one = OneSeed();
  const bool trace = one && std::getenv("CLOAKROOM_SIM_TRACE") != nullptr;
  for (uint64_t seed = one.value_or(0); seed < (one ? *one + 1 : SeedCount(4)); ++seed)
    EXPECT_EQ(SimulateCrawlers(seed, trace).problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
}

TEST(ClusterSimTest, ARestoreIsCompleteDespiteFaultsAndReruns) {
  const std::optional<uint64_t> one = OneSeed();
  const bool trace = one && std::getenv("CLOAKROOM_SIM_TRACE") != nullptr;
  for (uint64_t seed = one.value_or(0); seed < (one ? *one + 1 : SeedCount(16)); ++seed)
    EXPECT_EQ(SimulateRestore(seed, trace).problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
}

TEST(ClusterSimTest, LostNodesCauseNeitherRepeatedIdsNorASplit) {
  const std::optional<uint64_t> one = OneSeed();
  const bool trace = one && std::getenv("CLOAKROOM_SIM_TRACE") != nullptr;
  for (uint64_t seed = one.value_or(0); seed < (one ? *one + 1 : SeedCount(20)); ++seed)
    EXPECT_EQ(SimulateLostNodes(seed, trace).problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
}

TEST(ClusterSimTest, ARollbackHoldsIfTheWholeShardWasStopped) {
  const std::optional<uint64_t> one = OneSeed();
  const bool trace = one && std::getenv("CLOAKROOM_SIM_TRACE") != nullptr;
  for (uint64_t seed = one.value_or(0); seed < (one ? *one + 1 : SeedCount(15)); ++seed)
    EXPECT_EQ(SimulateRollback(seed, trace).problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
}

TEST(ClusterSimTest, ARolloutWaitsForTheClusterAndBringsItsPassword) {
  const std::optional<uint64_t> one = OneSeed();
  const bool trace = one && std::getenv("CLOAKROOM_SIM_TRACE") != nullptr;
  uint64_t stops = 0;
  for (uint64_t seed = one.value_or(0); seed < (one ? *one + 1 : SeedCount(10)); ++seed) {
    ClusterSimulation run = SimulateRollout(seed, trace);
    EXPECT_EQ(run.problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
    stops += run.counts["stops during a resync"];
  }
  EXPECT_TRUE(stops > 0 || one || HasFewSeeds());
}

TEST(ClusterSimTest, PromotedStandbysKeepWhatTheyReport) {
  const std::optional<uint64_t> one = OneSeed();
  const bool trace = one && std::getenv("CLOAKROOM_SIM_TRACE") != nullptr;
  uint64_t refusals = 0;
  // A refusal is rare, so further seeds run until one has occurred.
  const auto end = [&] { return SeedCount(refusals > 0 || HasFewSeeds() ? 16 : 100); };
  for (uint64_t seed = one.value_or(0); seed < (one ? *one + 1 : end()); ++seed) {
    ClusterSimulation run = SimulateStandbyRegion(seed, trace);
    EXPECT_EQ(run.problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
    EXPECT_TRUE(run.counts["logins kept"] > 0 && run.counts["logouts kept"] > 0) << seed;
    refusals += run.counts["promotions without a complete copy"];
  }
  EXPECT_TRUE(refusals > 0 || one || HasFewSeeds());
}

// Beyond a full mesh, nodes hear of each other through the voters, and connect on demand.
TEST(ManyNodesTest, PromisesHoldWithoutAFullMesh) {
  const std::optional<uint64_t> one = OneSeed();
  for (uint64_t seed = one.value_or(0); seed < (one ? *one + 1 : SeedCount(8)); ++seed)
    EXPECT_EQ(RunSeed(seed, {}, 8).problem, "");
}

void RunLargeCluster(size_t nodes, uint64_t seeds) {
  const std::optional<uint64_t> one = OneSeed();
  for (uint64_t seed = one.value_or(0); seed < (one ? *one + 1 : seeds); ++seed) {
    const ClusterSimulation run =
        SimulateLargeCluster(seed, nodes, one && std::getenv("CLOAKROOM_SIM_TRACE") != nullptr);
    EXPECT_EQ(run.problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
    for (const auto& [what, count] : run.counts) fmt::print("{} {}; ", count, what);
    fmt::print("{} nodes\n", nodes);
  }
}

TEST(ManyNodesTest, ThirtyNodesFormAndSurviveAZone) { RunLargeCluster(30, SeedCount(3)); }
TEST(ManyNodesTest, TheLargestClusterFormsAndSurvivesAZone) { RunLargeCluster(kTestedNodesMax, 1); }

INSTANTIATE_TEST_SUITE_P(Queues, ClusterWorkloadTest, testing::Values("Streams", "Groups"),
                         kWorkloadName);

INSTANTIATE_TEST_SUITE_P(Buffers, ClusterWorkloadTest, testing::Values("SlowReaders"),
                         kWorkloadName);

TEST(ClusterSimTest, TheSameSeedGivesTheSameRun) {
  EXPECT_EQ(SimulateCluster(2).hash, SimulateCluster(2).hash);
  EXPECT_NE(SimulateCluster(2).hash, SimulateCluster(3).hash);
}

}  // namespace
}  // namespace cloakroom
