#include "store/cluster/topology/features.h"

#include <gtest/gtest.h>

namespace cloakroom {
namespace {

TEST(FeaturesTest, AGateOpensWhenTheLastNodeIsUpgraded) {
  constexpr Feature kNew{kNodeBuild};
  Topology topology;
  topology.nodes = {{.id = 1, .host = "a", .port = 1, .build = kNodeBuild},
                    {.id = 2, .host = "b", .port = 2, .build = kOldestNodeBuild}};
  EXPECT_FALSE(AllSupport(topology, kNew));
  EXPECT_EQ(CheckSupport(&topology, kNew, "it needs").error().message,
            "it needs a version after 0.7.0 on all nodes: upgrade b:2");
  topology.nodes[1].build = kNodeBuild;
  EXPECT_TRUE(AllSupport(topology, kNew));
  EXPECT_TRUE(CheckSupport(&topology, kNew, "it needs"));
}

}  // namespace
}  // namespace cloakroom
