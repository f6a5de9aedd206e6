#include "store/cluster/failover/placement.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <bit>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "store/cluster/failover/placement_warnings.h"
#include "tests/support/seeds.h"
#include "tests/unit/store/cluster/failover/cluster_topology.h"
#include "tests/unit/store/cluster/failover/model_cluster.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

/// Gives the nodes of each shard in turn the machines that are named.
void Rehost(ModelCluster& cluster, std::string_view machines) {
  size_t at = 0;
  for (const TopologyShard& shard : cluster.topology.shards)
    for (const ShardReplica& replica : shard.replicas)
      cluster.node(replica.node).host = {machines.at(at++)};
}

TEST(PlacementTest, MachinesThatJoinOneByOneShareAllShards) {
  ModelCluster pairs;
  pairs.Grow("aabbcc");
  EXPECT_EQ(pairs.Text(), "ab ac bc");
  EXPECT_EQ(pairs.risks, 0U);
  EXPECT_THAT(pairs.Warnings(), IsEmpty());
  ModelCluster triples(2);
  triples.Grow("aaabbbccc");
  EXPECT_EQ(triples.Text(), "abc abc abc");
  EXPECT_EQ(triples.risks, 0U);
}

TEST(PlacementTest, WithoutASpareOneShardAtATimeLacksAReplica) {
  ModelCluster cluster;
  cluster.Grow("aaaaaaaa");
  Rehost(cluster, "aabbccdd");
  EXPECT_THAT(cluster.Warnings(), IsEmpty()) << "it is about to be mended";
  cluster.Settle();
  EXPECT_THAT(cluster.Text(), testing::Not(testing::ContainsRegex("aa|bb|cc|dd")));
  EXPECT_EQ(cluster.risks, 2U);
}

TEST(PlacementTest, NoReplicaIsRiskedWhileANodeIsSilent) {
  ModelCluster cluster;
  cluster.Grow("aaaaaa");
  Rehost(cluster, "aabbcd");
  cluster.silent_ms[cluster.ReplicaOf(2)] = kAliveMs;
  cluster.Settle();
  EXPECT_EQ(cluster.Text(), "aa bb cd");
  cluster.silent_ms.clear();
  cluster.Settle();
  EXPECT_EQ(cluster.risks, 1U);
}

TEST(PlacementTest, StoppedMovesHoldRepairsBack) {
  ModelCluster cluster;
  cluster.Grow("aaaaaa");
  Rehost(cluster, "aabccb");
  cluster.topology.settings[std::string(kMovesSetting)] = "no";
  cluster.Settle();
  EXPECT_THAT(cluster.Warnings(), ElementsAre(HasSubstr("Run `cluster rebalance`")));
  cluster.topology.settings.erase(std::string(kMovesSetting));
  cluster.Settle();
  EXPECT_EQ(cluster.Text(), "ab ac bc");
}

TEST(PlacementTest, ANewNodeTakesThePlaceAndTheVoteOfALostOne) {
  for (size_t shard = 0; shard < 2; ++shard) {
    ModelCluster cluster;
    cluster.Grow("abcd");
    const NodeId lost = cluster.ReplicaOf(shard);
    cluster.silent_ms[lost] = kLostMs;
    const NodeId fresh = cluster.Join(cluster.node(lost).host);
    cluster.Settle();
    EXPECT_EQ(cluster.topology.ShardWith(fresh), &cluster.topology.shards[shard]);
    EXPECT_EQ(cluster.topology.ShardWith(lost), nullptr);
    EXPECT_FALSE(HasNode(cluster.topology.voters, lost));
  }
}

TEST(PlacementTest, ASpareOnAnotherMachineReplacesAFurtherReplica) {
  ModelCluster cluster(1, 1);
  cluster.Grow("aabbc");
  EXPECT_EQ(cluster.Text(), "abc");
}

TEST(PlacementTest, DelayedNodesGetReplicasBesidesTheOthers) {
  ModelCluster cluster;
  cluster.Grow("abcd");
  for (const char* const host : {"e", "f"}) cluster.node(cluster.Join(host)).delayed = true;
  cluster.Settle();
  ASSERT_EQ(cluster.topology.shards.size(), 2U);
  for (const TopologyShard& shard : cluster.topology.shards) EXPECT_EQ(shard.replicas.size(), 3U);
}

TEST(PlacementTest, APrimaryHandsOverToANodeThatStaysAndDoesNotAvoidIt) {
  ModelCluster cluster;
  cluster.Grow("abc");
  const auto heirs = [&cluster] {
    return SuccessorsOf(cluster.topology, cluster.topology.shards[0]);
  };
  const std::vector<NodeId> replicas = heirs();
  ASSERT_EQ(replicas.size(), 2U);
  cluster.node(replicas[0]).no_failover = true;
  EXPECT_THAT(heirs(), ElementsAre(replicas[1]));
  cluster.node(replicas[1]).leaves = true;
  EXPECT_THAT(heirs(), ElementsAre(replicas[0]));
}

TEST(PlacementTest, TheAddressForOtherNodesTellsTheMachine) {
  EXPECT_EQ(PlaceOf({.host = "one", .link_host = "10.0.0.1"}), PlaceOf({.host = "10.0.0.1"}));
  EXPECT_NE(PlaceOf({.host = "one", .link_host = "10.0.0.1"}).machine,
            PlaceOf({.host = "one", .link_host = "10.0.0.2"}).machine);
  EXPECT_NE(PlaceOf({.host = "a"}).zone, PlaceOf({.host = "b"}).zone);
}

TEST(PlacementTest, WhatCannotBeSpreadIsNamed) {
  ModelCluster cluster;
  cluster.Grow("aaaaa");
  EXPECT_THAT(cluster.Warnings(), IsEmpty()) << "nobody expects one machine to bear its loss";
  cluster.Grow("b");
  EXPECT_THAT(cluster.Warnings(), ElementsAre(HasSubstr("machine a has 4 of 5 votes"),
                                              HasSubstr("machine a has all replicas of shard")));
  ModelCluster zoned;
  for (const char* const host : {"a", "b", "c", "d"}) zoned.Join(host, "east");
  zoned.Settle();
  EXPECT_THAT(zoned.Warnings(), IsEmpty());
  zoned.topology.nodes[0].zone = "west";
  zoned.Settle();
  EXPECT_THAT(zoned.Warnings(), ElementsAre(HasSubstr("zone east has 2 of 3 votes"),
                                            HasSubstr("zone east has all replicas of shard")));
}

// A call looks at few shards, but each has its turn.
TEST(PlacementTest, OneCrowdedShardOfAThousandIsFound) {
  ModelCluster cluster;
  Topology& topology = cluster.topology;
  for (ShardId id = 0; id < 1000; ++id) {
    TopologyShard& shard = topology.shards.emplace_back(TopologyShard{.id = id});
    for (const NodeId node : {2 * id + 1, 2 * id + 2}) {
      const std::string host = id == 40 ? "crowded" : std::to_string(node);
      topology.nodes.push_back({.id = node, .host = host});
      shard.replicas.push_back({.node = node, .in_sync = true});
      shard.primary = node;
    }
  }
  size_t turn = 0;
  const auto silence = [](NodeId) { return TimeMs{0}; };
  while (turn < 1000 && PlaceNodes(topology, silence, {}, turn) == Placing::kRests) {
  }
  EXPECT_EQ(turn, 40U);
  EXPECT_NE(cluster.node(81).shard, kNoShard);
}

// Random layouts, against a search of all arrangements.

using Places = std::vector<Place>;
using Pairs = std::pair<size_t, size_t>;  // in one zone, and on one machine

/// Calls `visit` with each choice of `count` places, and the rest.
template <typename Visit>
void ForEachChoice(const Places& places, size_t count, Visit visit) {
  for (uint32_t mask = 0; mask < 1U << places.size(); ++mask) {
    if (static_cast<size_t>(std::popcount(mask)) != count) continue;
    Places chosen, rest;
    for (size_t i = 0; i < places.size(); ++i) (mask >> i & 1 ? chosen : rest).push_back(places[i]);
    visit(chosen, rest);
  }
}

/// The fewest pairs that `shards` shards of `replicas` nodes each can have.
class BestSpread {
 public:
  explicit BestSpread(size_t replicas) : replicas_(replicas) {}
  Pairs Of(const Places& places, size_t shards) {
    if (shards == 0) return {};
    std::vector<uint64_t> key{shards};
    for (const Place& place : places) key.push_back(place.machine);
    std::ranges::sort(key);
    if (const auto found = known_.find(key); found != known_.end()) return found->second;
    Pairs best(SIZE_MAX, SIZE_MAX);
    ForEachChoice(places, replicas_, [&](const Places& chosen, const Places& rest) {
      Pairs pairs = Of(rest, shards - 1);
      for (size_t i = 0; i < chosen.size(); ++i) {
        for (size_t j = 0; j < i; ++j) {
          pairs.first += chosen[i].zone == chosen[j].zone ? 1 : 0;
          pairs.second += chosen[i].machine == chosen[j].machine ? 1 : 0;
        }
      }
      best = std::min(best, pairs);
    });
    return known_[key] = best;
  }

 private:
  size_t replicas_;
  std::map<std::vector<uint64_t>, Pairs> known_;
};

/// Whether the loss of one zone, and that of one machine, leaves no majority of these voters.
std::pair<bool, bool> WeaknessOf(const Places& voters) {
  const auto has_most = [&voters](uint64_t Place::*domain) {
    return std::ranges::any_of(voters, [&](const Place& one) {
      return 2 * static_cast<size_t>(std::ranges::count(voters, one.*domain, domain)) >
             voters.size();
    });
  };
  return {has_most(&Place::zone), has_most(&Place::machine)};
}

void ExpectBestSpread(const ModelCluster& cluster) {
  const Topology& topology = cluster.topology;
  const size_t replicas = ShardRules::Of(topology).replication_factor();
  Places all, voters;
  for (const TopologyNode& node : topology.nodes) {
    EXPECT_FALSE(node.leaves);
    if (cluster.silent_ms.contains(node.id)) continue;
    all.push_back(PlaceOf(node));
    if (HasNode(topology.voters, node.id)) voters.push_back(all.back());
  }
  if (all.size() >= 3) {
    EXPECT_EQ(voters.size(), topology.voters.size()) << "a lost node votes";
    ForEachChoice(all, 3, [&voters](const Places& chosen, const Places& /*rest*/) {
      EXPECT_LE(WeaknessOf(voters), WeaknessOf(chosen));
    });
  }
  if (all.size() < topology.shards.size() * replicas) return;
  BestSpread best(replicas);
  Pairs pairs;
  for (const TopologyShard& shard : topology.shards) {
    Places places;
    for (const ShardReplica& replica : shard.replicas)
      if (replica.in_sync) places.push_back(PlaceOf(*topology.Find(replica.node)));
    ASSERT_GE(places.size(), replicas) << cluster.Text();
    const Pairs own = best.Of(places, 1);
    pairs = {pairs.first + own.first, pairs.second + own.second};
  }
  EXPECT_EQ(pairs, best.Of(all, topology.shards.size())) << cluster.Text();
}

TEST(PlacementTest, AnyHistoryEndsWithTheBestSpread) {
  for (uint64_t seed = 1; seed <= SeedCount(100) && !HasFailure(); ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    SeededRandom random(seed);
    ModelCluster cluster(random.Below(4), random.Below(3) == 0 ? 1 + random.Below(3) : 0, seed);
    const uint64_t machines = 1 + random.Below(6);
    const uint64_t zones = random.Below(4);
    const auto place = [&](TopologyNode& node) {
      const uint64_t machine = random.Below(machines);
      node.host = {static_cast<char>('a' + machine)};
      if (zones > 0) node.zone = std::to_string(machine % zones);
    };
    for (int event = 0; event < 16; ++event) {
      std::vector<NodeId> living;
      for (const TopologyNode& node : cluster.topology.nodes)
        if (!cluster.silent_ms.contains(node.id)) living.push_back(node.id);
      const uint64_t kind = living.size() < 4 ? 0 : random.Below(10);
      const size_t risks = cluster.risks;
      if (kind < 6) {
        for (uint64_t count = 1 + random.Below(2); count > 0 && living.size() < 9; --count)
          place(cluster.node(cluster.Join("a")));
      } else {
        const NodeId node = living[random.Below(living.size())];
        const TopologyShard* const shard = cluster.topology.ShardWith(node);
        const bool may_die =
            !shard || std::ranges::count(shard->replicas, true, &ShardReplica::in_sync) > 1;
        if (kind == 6) cluster.node(node).leaves = true;
        if (kind == 7) place(cluster.node(node));
        if (kind == 8 && may_die) cluster.silent_ms[node] = kLostMs;
        if (kind == 9) cluster.silent_ms.clear();
      }
      cluster.Settle();
      ExpectBestSpread(cluster);
      const Topology& topology = cluster.topology;
      const size_t needed = topology.shards.size() * ShardRules::Of(topology).replication_factor();
      if (kind >= 7 && topology.nodes.size() - cluster.silent_ms.size() > needed) {
        EXPECT_EQ(cluster.risks, risks) << "there was a node to spare";
      }
    }
  }
}

TEST(SizeWarningTest, BeginsAboveTheLargestTestedCluster) {
  EXPECT_EQ(SizeWarning(ClusterTopology(kTestedNodesMax)), "");
  EXPECT_NE(SizeWarning(ClusterTopology(kTestedNodesMax + 1)), "");
}

}  // namespace
}  // namespace cloakroom
