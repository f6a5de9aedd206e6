#include "store/cluster/failover/detour_finder.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "tests/support/manual_clock.h"
#include "tests/unit/store/cluster/failover/cluster_topology.h"

namespace cloakroom {
namespace {

/// Node 2, whose primary is node 1.
class DetourFinderTest : public testing::Test {
 protected:
  DetourFinderTest() { Step(0); }

  void Step(TimeMs silent_ms) {
    clock.Advance(1000);
    asked.clear();
    finder.Step(topology, topology.shards[0], silent_ms);
  }
  void Hear(NodeId from, bool hears_primary) {
    if (hears_primary) finder.OnPrimaryReachedBy(from);
  }

  ManualClock clock;
  Topology topology = ClusterTopology();
  std::vector<NodeId> asked;
  std::vector<NodeId> found;
  DetourFinder finder{clock, 2,
                      [this](NodeId to, const ShardMessage& /*message*/) { asked.push_back(to); },
                      [this](NodeId via) { found.push_back(via); }};
};

TEST_F(DetourFinderTest, NeedsNoneWhileThePrimaryIsHeard) {
  Step(DetourFinder::kReachableMs);
  EXPECT_EQ(asked, std::vector<NodeId>());
  Step(DetourFinder::kUnreachableMs);
  EXPECT_EQ(asked, std::vector<NodeId>{1}) << "a primary without a lease may only be quiet";
  Hear(3, true);
  EXPECT_EQ(found, std::vector<NodeId>());
}

TEST_F(DetourFinderTest, LeadsThroughANodeThatHearsThePrimary) {
  Step(DetourFinder::kUnreachableMs + 1);
  EXPECT_EQ(asked, (std::vector<NodeId>{1, 3}));
  Hear(3, false);  // the primary is dead
  EXPECT_EQ(found, std::vector<NodeId>());
  Hear(3, true);
  EXPECT_EQ(found, std::vector<NodeId>{3});
}

TEST_F(DetourFinderTest, ANewPrimaryGetsTimeToSpeak) {
  topology.shards[0].primary = 3;
  Step(5000);
  EXPECT_EQ(asked, std::vector<NodeId>());
  Step(6000);
  EXPECT_EQ(asked, (std::vector<NodeId>{3, 1}));
}

// A primary sends nothing to a node that does not vote, unless that one asks.
TEST_F(DetourFinderTest, ANodeWithoutAVoteAsksThePrimary) {
  topology.voters = {1, 3, 4};
  Step(0);
  EXPECT_EQ(asked, std::vector<NodeId>{1});
}

TEST_F(DetourFinderTest, ProbesQuicklyOnlyWhileUsedOrUnanswered) {
  topology.voters = {1, 3, 4};
  for (ShardId id = 1; id < 8; ++id) topology.shards.push_back({.id = id});
  const auto probes_in_two_seconds = [this](TimeMs silent_ms) {
    asked.clear();
    for (int tick = 0; tick < 20; ++tick) {
      clock.Advance(100);
      finder.Step(topology, topology.shards[0], silent_ms);
    }
    return std::ranges::count(asked, NodeId{1});
  };
  EXPECT_LE(probes_in_two_seconds(99), 3);
  finder.OnUsed();
  EXPECT_GE(probes_in_two_seconds(99), 19);
  EXPECT_LE(probes_in_two_seconds(99), 3);
  EXPECT_GE(probes_in_two_seconds(5000), 1);
  EXPECT_EQ(probes_in_two_seconds(5000), 20);
}

}  // namespace
}  // namespace cloakroom
