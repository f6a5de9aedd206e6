#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <map>
#include <optional>
#include <string>

#include "tests/sim/cluster/simulation.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

// If one of these had not happened, the seeds would prove little.
constexpr const char* kExpected[] = {
    // Faults.
    "stop", "kill", "kill all", "kill after a cut", "restart without a log", "hang", "isolation",
    "one-way cut", "partial cut", "split", "broken connections", "slow name", "full disk",
    "stop after a failed sync", "power cut", "lost tail", "wiped disk", "old directory", "clone",
    "new addresses for all", "late replies",
    // The operator.
    "add", "remove", "forget", "drain", "reweigh", "planned failover", "moves stopped or resumed",
    "replicas set", "shards set", "bandwidth set", "image", "backup", "refusal to give up",
    // The cluster and its clients.
    "failover", "shard made", "shard gone", "slots moved", "MOVED", "WAIT confirms", "logouts",
    "REVOKE", "REVOKEALL", "logins of visitors", "logins in doubt", "replies of all shards",
    "large values", "histories"};

TEST(ClusterSimTest, WhatClientsWereToldHoldsWhateverHappens) {
  if (const std::optional<uint64_t> seed = OneSeed()) {
    const bool trace = std::getenv("CLOAKROOM_SIM_TRACE") != nullptr;
    EXPECT_EQ(SimulateCluster(*seed, {.trace = trace}).problem, "");
    return;
  }
  std::map<std::string, uint64_t> counts;
  const uint64_t seeds = SeedCount(200);
  for (uint64_t seed = 0; seed < seeds; ++seed) {
    const ClusterSimulation run = SimulateCluster(seed);
    ASSERT_EQ(run.problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
    for (const auto& [what, count] : run.counts) counts[what] += count;
  }
  for (const char* const what : kExpected) EXPECT_GT(counts[what], 0U) << what;
  std::string text;
  for (const auto& [what, count] : counts) text += fmt::format(", {} {}", what, count);
  fmt::print("{} seeds:{}\n", seeds, text.substr(1));
}

TEST(ClusterSimTest, TheSameSeedGivesTheSameRun) {
  EXPECT_EQ(SimulateCluster(2).hash, SimulateCluster(2).hash);
  EXPECT_NE(SimulateCluster(2).hash, SimulateCluster(3).hash);
}

}  // namespace
}  // namespace cloakroom
