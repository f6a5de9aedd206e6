#include "store/cluster/topology/heartbeats.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/support/manual_clock.h"
#include "tests/unit/store/cluster/failover/cluster_topology.h"

namespace cloakroom {
namespace {

/// Nodes 1 to 3 vote, and nodes 4 and 5 share a shard.
class HeartbeatsTest : public testing::Test {
 protected:
  using Ids = std::vector<NodeId>;
  HeartbeatsTest() { topology.shards.push_back({.id = 1, .replicas = {{.node = 4}, {.node = 5}}}); }

  ManualClock clock;
  Topology topology = ClusterTopology(9);
  Heartbeats voter{clock, 1};
  Heartbeats node{clock, 4};
};

TEST_F(HeartbeatsTest, HeartbeatReportsDoNotAgeWhileTheReceiverIsStalled) {
  voter.RecordContact(6);
  node.TakeReport(topology, voter.Report(topology));
  clock.Advance(4100);
  node.DiscountStall(4'000'000);
  EXPECT_EQ(node.ReportedSinceContactMs(6), 100);
}

TEST_F(HeartbeatsTest, HeartbeatsProbeOnlyNodesThatNoReportCovers) {
  EXPECT_EQ(voter.NextRound(topology).neighbours.size(), 8U);
  EXPECT_EQ(node.NextRound(topology).neighbours, (Ids{1, 2, 3, 5}));
  clock.Advance(Heartbeats::kOverdueMs);
  for (const NodeId id : Ids{2, 6, 7}) voter.RecordContact(id);
  node.RecordContact(8);
  clock.Advance(200);
  node.TakeReport(topology, voter.Report(topology));
  EXPECT_EQ(node.NextRound(topology).overdue, Ids{9});
  node.RecordContact(1);
  EXPECT_EQ(node.NextRound(topology).overdue, Ids{}) << "no new connection while a voter is heard";
  EXPECT_EQ(node.ReportedSinceContactMs(6), 200);
  EXPECT_FALSE(node.ReportedSinceContactMs(2)) << "a quorum must be heard directly";
  for (size_t probed = 2; probed <= 4; ++probed) {
    clock.Advance(Heartbeats::kOverdueMs + 1);
    const Ids overdue = node.NextRound(topology).overdue;
    EXPECT_EQ(overdue.size(), probed) << "without voters, one new connection each round";
    for (const NodeId id : overdue) node.RecordContact(id);
  }
}

TEST_F(HeartbeatsTest, NewVoterBrieflyWaitsForOtherNodesToConnect) {
  for (const NodeId id : Ids{6, 7, 8, 9}) voter.RecordContact(id);
  node.TakeReport(topology, voter.Report(topology));
  topology.voters = {1, 2, 3, 4, 6};
  node.RecordContact(7);
  EXPECT_EQ(node.NextRound(topology).neighbours, (Ids{1, 2, 3, 5, 6, 7}));
  clock.Advance(Heartbeats::kOverdueMs + 1);
  EXPECT_EQ(node.NextRound(topology).neighbours.size(), 8U);
}

TEST_F(HeartbeatsTest, HeartbeatReportIsIgnoredIfTruncatedOrForAnotherNodeList) {
  voter.RecordContact(6);
  const std::string report = voter.Report(topology);
  for (size_t size = 0; size < report.size(); ++size)
    node.TakeReport(topology, report.substr(0, size));
  topology.nodes.back().id = 10;
  node.TakeReport(topology, report);
  EXPECT_FALSE(node.ReportedSinceContactMs(6));
}

}  // namespace
}  // namespace cloakroom
