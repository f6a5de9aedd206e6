#include <gtest/gtest.h>

#include <cstdio>
#include <optional>

#include "tests/sim/store_simulation.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

constexpr uint64_t kUsualSeeds = 300;
constexpr uint64_t kCountedSeeds = 3000;

// The promises of a whole node hold under every fault of the disk. Each hundred seeds must include
// every kind of fault and end. Otherwise they would prove little.
TEST(StoreSimTest, WhatWasPromisedIsThereAfterAnyEnd) {
  if (const std::optional<uint64_t> seed = OneSeed()) {
    EXPECT_EQ(SimulateStore(*seed, true).problem, "");
    return;
  }
  SimDiskCounts disk;
  StoreCounts counts;
  uint64_t records = 0;
  uint64_t lives = 0;
  const uint64_t seeds = SeedCount(kUsualSeeds);
  for (uint64_t first = 0; first < seeds; first += 100) {
    SimDiskCounts disk_of_hundred;
    StoreCounts hundred;
    for (uint64_t seed = first; seed < first + 100; ++seed) {
      const StoreSimulation run = SimulateStore(seed);
      ASSERT_EQ(run.problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
      disk_of_hundred.Add(run.disk);
      hundred.Add(run.counts);
      records += run.records;
      lives += run.lives;
    }
    disk.Add(disk_of_hundred);
    counts.Add(hundred);
    if (first >= kCountedSeeds) continue;  // in a long run, some hundred may lack a rare fault
    EXPECT_GT(disk_of_hundred.Least(), 0U) << "from " << first << ": " << disk_of_hundred.Text();
    EXPECT_GT(hundred.Least(), 0U) << "from " << first << ": " << hundred.Text();
  }
  std::printf("%llu seeds, %llu lives, %llu records\n%s\n%s\n",
              static_cast<unsigned long long>(seeds), static_cast<unsigned long long>(lives),
              static_cast<unsigned long long>(records), disk.Text().c_str(), counts.Text().c_str());
}

}  // namespace
}  // namespace cloakroom
