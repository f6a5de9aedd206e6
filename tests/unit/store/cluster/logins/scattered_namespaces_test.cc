#include "store/cluster/logins/scattered_namespaces.h"

#include <gtest/gtest.h>

#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"
#include "tests/unit/store/cluster/topology/example_topology.h"

namespace cloakroom {
namespace {

// SESSION.REVOKE ALL reaches other shards only if the user's shard knows that the namespace is
// scattered, meaning that a user's sessions may be in any shard.
TEST(ScatteredNamespacesTest, FirstScatteredSessionWaitsForAllPrimariesUntilTimeout) {
  ManualClock clock;
  SeededRandom random(1);
  const Shard shard(clock, random, {});
  ScatteredNamespaces scattered(clock, shard);
  Topology topology = ExampleTopology();
  uint64_t known = topology.version;
  const auto admit = [&] {
    return scattered.Admit(topology, 0, "web", [&](uint64_t version) { return version <= known; });
  };
  EXPECT_FALSE(admit());
  ASSERT_TRUE(scattered.Change(topology, 0));
  ++topology.version;
  EXPECT_FALSE(admit());
  known = topology.version++;
  EXPECT_TRUE(admit()) << "later versions do not matter";

  scattered.Stop();
  EXPECT_FALSE(admit()) << "the setting may have gone and come again";
  clock.Advance(ScatteredNamespaces::kSpreadUs / 1000);
  EXPECT_TRUE(admit());
}

}  // namespace
}  // namespace cloakroom
