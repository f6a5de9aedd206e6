// Simulates whole servers to check that a primary that was replaced while waiting for its disk does
// not send the delayed reply.

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "tests/sim/cluster/resp_client.h"
#include "tests/sim/cluster/simulation.h"
#include "tests/sim/cluster/world.h"
#include "tests/sim/plant_search.h"

namespace cloakroom {
namespace {

/// Partitions the primary from the other nodes, but not from its client, while its disk is slow.
void WriteDuringPartition(World& world) {
  Bootstrap(world, 3);
  RespClient client(world);
  client.GoTo(*world.Members().front());
  client.Insist({"SET", "key", "old"});
  if (!world.Await(30'000, [&] { return world.IsWhole(); }))
    return world.Problem("the cluster does not form");
  world.SleepUpTo(2000);

  Host& primary = *world.PrimaryOf("key");
  primary.disk.faults = {.slow = 1000, .slow_ms = 2000};
  for (const Host* const other : world.Members()) {
    world.Cut(primary, *other, 60'000);
    world.Cut(*other, primary, 60'000);
  }
  client.GoTo(primary);
  if (client.Ask({"SET", "key", "new"}).text == "OK" && world.PrimaryOf("key") != &primary)
    world.Problem("host {} acknowledges a write after it was deposed", primary.number);
}

std::string SimulatePartition(uint64_t seed) {
  World world(seed, World::Weather::kFaults, World::Outages::kSyncAlways, false);
  return world.Run([&] { WriteDuringPartition(world); }).problem;
}

using LeasePlantedTest = PlantSearch;

TEST_P(LeasePlantedTest, PartitionSimulationFindsThePlantedLeaseBug) {
  for (uint64_t seed = 0; seed < 20; ++seed) ASSERT_EQ(SimulatePartition(seed), "") << seed;
  ExpectFound(SimulatePartition);
}

INSTANTIATE_TEST_SUITE_P(Each, LeasePlantedTest,
                         testing::Values(std::pair(Bug::kServesLate, "ServesLate")));

}  // namespace
}  // namespace cloakroom
