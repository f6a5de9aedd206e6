// A lease from both sides: the voters that grant it, and the primary that holds it.

#include "store/cluster/failover/lease.h"

#include <gtest/gtest.h>

#include <memory>
#include <utility>
#include <vector>

#include "store/cluster/failover/lease_voter.h"
#include "tests/support/manual_clock.h"
#include "tests/support/sim_network.h"
#include "tests/unit/store/cluster/failover/cluster_topology.h"

namespace cloakroom {
namespace {

class LeaseTest : public testing::Test {
 protected:
  LeaseTest() {
    clock.Advance(1000);
    for (NodeId id = 1; id <= 3; ++id) voters.push_back(std::make_unique<LeaseVoter>(clock));
    Pass(LeaseVoter::kGrantMs);
    lease.OnTopologyChanged(topology);
    Pass(LeaseVoter::kGrantMs);
  }

  void Pass(TimeMs span_ms) {
    for (; span_ms > 0; --span_ms) {
      clock.Advance(1);
      loop.Poll();
      for (const auto& [voter, message] : std::exchange(sent, {})) {
        if (voter > answering) continue;
        LeaseVoter& to = *voters[voter - 1];
        if (message.kind == NodeMessageKind::kEnded)
          to.Ended(message);
        else
          lease.Answered(voter, to.Answer(message, topology));
      }
    }
  }
  /// What voter 1 answers to a question of the process `run`.
  bool Grants(uint64_t run, uint64_t epoch, uint64_t list = 1) {
    ShardMessage question{.kind = NodeMessageKind::kLease, .run = run, .version = list};
    question.shards.push_back({.id = 0, .epoch = epoch});
    return voters[0]->Answer(question, topology).shards[0].yes;
  }

  ManualClock clock;
  SimNetwork loop{clock};
  Topology topology = ClusterTopology();
  std::vector<std::unique_ptr<LeaseVoter>> voters;
  std::vector<std::pair<NodeId, ShardMessage>> sent;
  NodeId answering = 3;  // the voters from 1 to this one answer
  int refreshed = 0;
  Lease lease{
      clock,
      loop,
      101,
      {.send = [this](NodeId to, const ShardMessage& message) { sent.emplace_back(to, message); },
       .refresh = [this] { ++refreshed; },
       .gained = [](ShardId /*shard*/) {}}};
};

TEST_F(LeaseTest, GrantsRevealANewerTopology) {
  lease.Begin(0, 5);
  Pass(5);
  EXPECT_TRUE(lease.KnowsNewestTopology());
  ++topology.version;
  Pass(Lease::kCurrentMs);
  EXPECT_TRUE(lease.Holds(0));
  EXPECT_FALSE(lease.KnowsNewestTopology());
  Pass(2 * Lease::kAskMs);
  EXPECT_GT(refreshed, 0);
  lease.OnTopologyChanged(topology);
  Pass(2 * Lease::kAskMs);
  EXPECT_TRUE(lease.KnowsNewestTopology());
}

TEST_F(LeaseTest, HoldsWhileAQuorumGrantsIt) {
  EXPECT_FALSE(lease.Holds(0));
  lease.Begin(0, 5);
  Pass(5);
  EXPECT_TRUE(lease.Holds(0));
  answering = 2;
  Pass(1000);
  EXPECT_TRUE(lease.Holds(0));
  answering = 1;
  Pass(Lease::kHoldMs - Lease::kAskMs - 10);
  EXPECT_TRUE(lease.Holds(0));
  Pass(Lease::kAskMs + 10);
  EXPECT_FALSE(lease.Holds(0));
  answering = 2;
  Pass(Lease::kAskMs + 5);
  EXPECT_TRUE(lease.Holds(0));
}

// The process may only have stood still. Its clients wait for that long.
TEST_F(LeaseTest, AnEndedLeaseIsRenewableForAMoment) {
  lease.Begin(0, 5);
  EXPECT_FALSE(lease.WasHeld(0, Lease::kRenewMs)) << "there was none yet";
  Pass(5);
  answering = 0;
  Pass(Lease::kHoldMs);
  EXPECT_FALSE(lease.Holds(0));
  EXPECT_TRUE(lease.WasHeld(0, Lease::kRenewMs));
  Pass(Lease::kRenewMs);
  EXPECT_FALSE(lease.WasHeld(0, Lease::kRenewMs));
}

// By the slowest clock of a primary that time services make, the lease must end before the grants
// do by the fastest clock of a voter.
TEST_F(LeaseTest, EndsBeforeTheGrantsHoweverTheClocksRun) {
  EXPECT_LT(Lease::kHoldMs / 0.92, LeaseVoter::kGrantMs / 1.08);
}

TEST_F(LeaseTest, AVoterGrantsToOneProcessAtATime) {
  EXPECT_TRUE(Grants(101, 5));
  EXPECT_FALSE(Grants(102, 5));
  Pass(LeaseVoter::kGrantMs - 1);
  EXPECT_FALSE(Grants(102, 5));
  Pass(1);
  EXPECT_TRUE(Grants(102, 5));
  EXPECT_FALSE(Grants(101, 5));
}

TEST_F(LeaseTest, AVoterGrantsNothingAfterItsStart) {
  voters[0] = std::make_unique<LeaseVoter>(clock);
  EXPECT_FALSE(Grants(101, 5));
  Pass(LeaseVoter::kGrantMs);
  EXPECT_TRUE(Grants(101, 5));
}

TEST_F(LeaseTest, AVoterRefusesOtherEpochsAndLists) {
  EXPECT_FALSE(Grants(101, 4));
  EXPECT_FALSE(Grants(101, 6));
  EXPECT_FALSE(Grants(101, 5, 2));
  EXPECT_TRUE(Grants(101, 5));
  // It may hear of an old topology again.
  topology.shards[0].epoch = 4;
  Pass(LeaseVoter::kGrantMs);
  EXPECT_FALSE(Grants(101, 4));
}

TEST_F(LeaseTest, AfterItsEndAnotherProcessGetsTheLeaseAtOnce) {
  lease.Begin(0, 5);
  Pass(5);
  EXPECT_FALSE(Grants(102, 5));
  lease.End(0);
  EXPECT_FALSE(lease.Holds(0));
  Pass(1);
  EXPECT_TRUE(Grants(102, 5));
}

// Former voters may have granted a lease that still holds.
TEST_F(LeaseTest, APrimaryWaitsBeforeItAsksNewVoters) {
  topology.version = topology.list = 2;
  lease.OnTopologyChanged(topology);
  lease.Begin(0, 5);
  Pass(LeaseVoter::kGrantMs - 1);
  EXPECT_FALSE(lease.Holds(0));
  Pass(10);
  EXPECT_TRUE(lease.Holds(0));
  // A lease that is held is renewed by the new voters without a gap.
  topology.version = topology.list = 3;
  lease.OnTopologyChanged(topology);
  for (int i = 0; i < 500; ++i) {
    Pass(1);
    ASSERT_TRUE(lease.Holds(0)) << i;
  }
}

TEST_F(LeaseTest, APrimaryAsksForTheTopologyForWhichItIsRefused) {
  lease.Begin(0, 5);
  Pass(5);
  topology.version = 2;
  topology.shards[0].epoch = 6;
  Pass(2 * Lease::kAskMs);
  EXPECT_GT(refreshed, 0);
}

TEST_F(LeaseTest, ANoticeNeedsNoEpochUntilTheFirstGrant) {
  LeaseVoter& voter = *voters[0];
  const uint64_t run = topology.shards[0].run;
  voter.OnTopologyChanged(topology);
  Pass(450);
  voter.OnBusy({.run = run});
  EXPECT_EQ(voter.QuietMs(0), 0);
  ASSERT_TRUE(Grants(run, 5));
  Pass(450);
  voter.OnBusy({.run = run});
  EXPECT_EQ(voter.QuietMs(0), 450);
}

TEST_F(LeaseTest, ANoticeOfTheCurrentPrimaryPostponesTheElectionAndGrantsNothing) {
  LeaseVoter& voter = *voters[0];
  const uint64_t run = topology.shards[0].run;
  voter.OnTopologyChanged(topology);
  ASSERT_TRUE(Grants(run, 5));
  Pass(450);
  voter.OnBusy({.run = run + 1, .shards = {{.id = 0, .epoch = 5}}});
  voter.OnBusy({.run = run, .shards = {{.id = 0, .epoch = 4}}});
  EXPECT_EQ(voter.QuietMs(0), 450);
  voter.OnBusy({.run = run, .shards = {{.id = 0, .epoch = 5}}});
  EXPECT_EQ(voter.QuietMs(0), 0);
  EXPECT_TRUE(Grants(run + 1, 5));
}

}  // namespace
}  // namespace cloakroom
