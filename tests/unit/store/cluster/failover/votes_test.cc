#include "store/cluster/failover/votes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>

#include "tests/unit/store/cluster/failover/cluster_topology.h"
#include "tests/unit/store/cluster/failover/model_cluster.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;

class VotesTest : public testing::Test {
 protected:
  bool Mend(NodeId self) {
    const auto silence = [this](NodeId node) -> std::optional<TimeMs> {
      const auto found = silent_ms.find(node);
      return found == silent_ms.end() ? 100 : found->second;
    };
    if (!DecidesForAll(topology, self, silence)) return false;
    const bool removed = RemoveLeftNodes(topology);
    return MendVoters(topology, self, silence) || removed;
  }
  void Settle() { topology.voters_before = topology.voters; }

  Topology topology = ClusterTopology(5);
  std::map<NodeId, std::optional<TimeMs>> silent_ms;
};

TEST_F(VotesTest, NothingChangesWhileAllIsWell) { EXPECT_FALSE(Mend(1)); }

TEST_F(VotesTest, OnlyTheFirstLivingVoterMends) {
  silent_ms[3] = 61'000;
  EXPECT_FALSE(Mend(2));
  ASSERT_TRUE(Mend(1));
  EXPECT_THAT(topology.voters, ElementsAre(1, 2, 4));
}

TEST_F(VotesTest, AVoterMayBeSilentForAMinute) {
  silent_ms[3] = 59'000;
  EXPECT_FALSE(Mend(1));
}

TEST_F(VotesTest, ALostVoterStaysIfNobodyCanReplaceIt) {
  topology = ClusterTopology(3);
  silent_ms[3] = 61'000;
  EXPECT_FALSE(Mend(1));
}

TEST_F(VotesTest, TheNumberOfVotersIsOdd) {
  topology = ClusterTopology(2);
  topology.voters = {1};
  Settle();
  EXPECT_FALSE(Mend(1)) << "two voters bear no more losses than one";
  topology = ClusterTopology(3);
  topology.voters = {1};
  Settle();
  ASSERT_TRUE(Mend(1));
  EXPECT_THAT(topology.voters, ElementsAre(1, 2, 3));
}

TEST_F(VotesTest, ANodeThatLeavesIsReplacedAndThenRemoved) {
  topology.nodes[1].leaves = true;
  ASSERT_TRUE(Mend(1));
  EXPECT_THAT(topology.voters, ElementsAre(1, 3, 4));
  EXPECT_NE(topology.Find(2), nullptr) << "it may be needed as a former voter";
  Settle();
  EXPECT_FALSE(Mend(1)) << "it has a copy";
  topology.shards[0].replicas.erase(topology.shards[0].replicas.begin() + 1);
  ASSERT_TRUE(Mend(1));
  EXPECT_EQ(topology.Find(2), nullptr);
}

TEST_F(VotesTest, OneOfThreeNodesCanLeave) {
  topology = ClusterTopology(3);
  topology.nodes[2].leaves = true;
  ASSERT_TRUE(Mend(1));
  EXPECT_THAT(topology.voters, ElementsAre(1));
}

// A vote of a dead node would leave nobody who could go on.
TEST_F(VotesTest, ANodeCanLeaveWhileAnotherOneIsDead) {
  topology = ClusterTopology(3);
  topology.nodes[0].leaves = true;
  silent_ms[3] = 5000;
  ASSERT_TRUE(Mend(2));
  EXPECT_THAT(topology.voters, ElementsAre(2));
}

// It is not known yet that the third node is dead. As the only voter it would stop the cluster.
TEST_F(VotesTest, TheLastVoterIsOneThatIsSurelyAlive) {
  topology = ClusterTopology(3);
  topology.nodes[0].leaves = true;
  EXPECT_FALSE(Mend(1));
  ASSERT_TRUE(Mend(2));
  EXPECT_THAT(topology.voters, ElementsAre(2));
}

// Nobody knows yet that node 4 is dead. The living ones must be most of the voters nevertheless.
TEST_F(VotesTest, ThreeNodesThatLeaveAtOnceAreReplacedOneByOne) {
  for (size_t i = 0; i < 3; ++i) topology.nodes[i].leaves = true;
  ASSERT_TRUE(Mend(1));
  EXPECT_THAT(topology.voters, ElementsAre(1, 3, 4));
  Settle();
  EXPECT_FALSE(Mend(1)) << "node 4 stays, so it goes on";
  silent_ms[4] = 3001;
  ASSERT_TRUE(Mend(1));
  EXPECT_THAT(topology.voters, ElementsAre(1, 4, 5));
  Settle();
  ASSERT_TRUE(Mend(5));
  EXPECT_THAT(topology.voters, ElementsAre(5));
}

// Then the death of the other node stops nothing.
TEST_F(VotesTest, OfTwoNodesThePrimaryVotes) {
  topology = ClusterTopology(2);
  topology.voters = {1};
  topology.shards[0].primary = 2;
  Settle();
  silent_ms[2] = 500;
  EXPECT_FALSE(Mend(1)) << "perhaps it has just died";
  silent_ms[2] = 100;
  ASSERT_TRUE(Mend(1));
  EXPECT_THAT(topology.voters, ElementsAre(2));
}

TEST_F(VotesTest, ThreeVotersAreBetterThanFiveOfWhichOneMachineHasMost) {
  ModelCluster cluster;
  cluster.Grow("aaaabc");
  EXPECT_EQ(cluster.VotersText(), "abc");
  cluster.Grow("b");
  EXPECT_EQ(cluster.VotersText(), "aabbc");
}

// People drain a shard in order to stop its nodes.
TEST_F(VotesTest, ADrainedShardGivesUpItsMajority) {
  ModelCluster cluster;
  cluster.Grow("abcd");
  for (TopologyShard& shard : cluster.topology.shards) {
    shard.weight = 0;
    EXPECT_THAT(cluster.Warnings(), testing::IsEmpty());
    cluster.Settle();
    EXPECT_EQ(std::ranges::count_if(shard.replicas,
                                    [&cluster](const ShardReplica& replica) {
                                      return HasNode(cluster.topology.voters, replica.node);
                                    }),
              1);
    shard.weight = kWeightOne;
  }
}

TEST_F(VotesTest, DrainedShardsThatMustKeepMostVotesAreNamed) {
  ModelCluster cluster(0);
  cluster.Grow("abc");
  cluster.topology.shards[0].weight = cluster.topology.shards[1].weight = 0;
  cluster.Settle();
  EXPECT_THAT(cluster.Warnings(),
              ElementsAre(testing::HasSubstr("drained shards have a majority")));
}

}  // namespace
}  // namespace cloakroom
