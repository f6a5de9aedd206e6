#include "store/cluster/failover/cluster_member.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "store/cluster/topology/node_message.h"
#include "store/cluster/topology/register_message.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_disk.h"
#include "tests/support/sim_network.h"
#include "tests/unit/store/cluster/failover/cluster_topology.h"

namespace cloakroom {
namespace {

struct Replica final : ShardHost {
  [[nodiscard]] Position newest() const override { return {.epoch = 5, .sequence = 100}; }
  [[nodiscard]] bool IsBusy() const override { return busy; }
  [[nodiscard]] bool Lead(uint64_t /*epoch*/) override { return leads = true; }
  void Follow(NodeId primary, const PeerAddress& /*address*/, uint64_t /*epoch*/) override {
    follows = primary;
  }
  void Rest() override {
    leads = false;
    follows = kNoNode;
  }
  void Wake() override {}

  bool busy = false;
  bool leads = false;
  NodeId follows = kNoNode;
};

/// One node of a cluster whose other nodes are played by the test.
class ClusterMemberTest : public testing::Test {
 protected:
  ClusterMemberTest() {
    EXPECT_TRUE(disk.MakeDirectoryNow("/data") && disk.SyncDirectoryNow("/"));
    Start();
    topology = ClusterTopology();
    topology.nodes[2].id = topology.voters[2] = topology.voters_before[2] =
        topology.shards[0].replicas[2].node = member->node();
  }

  void Start() {
    replica = {};
    auto started = ClusterMember::Start(
        {clock, loop, disk, random},
        {.directory = "/data", .self = {.host = "m3", .link_port = 7000}},
        {.send = [this](const PeerAddress& /*to*/,
                        std::string message) { sent.push_back(std::move(message)); },
         .changed = [] {},
         .failed = [](const Error& error) { FAIL() << error.message; }});
    ASSERT_TRUE(started) << started.error().message;
    member = *std::move(started);
    member->Begin(replica, true);
    Pass(5);
  }
  void Restart() {
    member.reset();
    disk.KillProcess();
    Start();
  }
  void Pass(TimeMs span_ms) {
    for (; span_ms > 0; --span_ms) {
      clock.Advance(1);
      disk.Poll();
      loop.Poll();
    }
  }

  /// Node 1 sends a message.
  void Receive(NodeMessageKind kind, const std::string& payload) {
    const Result<void> taken =
        member->Receive({"m1", 7000}, EncodeNodeMessage({.kind = kind,
                                                         .cluster = topology.cluster,
                                                         .from = 1,
                                                         .to = member->node(),
                                                         .payload = payload}));
    EXPECT_TRUE(taken) << taken.error().message;
    Pass(5);
  }
  /// Node 1 tells that `topology` is chosen.
  void Tell() {
    const auto document = EncodeTopology(topology);
    ASSERT_TRUE(document) << document.error().message;
    Receive(NodeMessageKind::kChosen,
            EncodeRegisterPayload({.kind = NodeMessageKind::kChosen,
                                   .ballot = {.counter = topology.version, .run = 101},
                                   .document = *document}));
  }
  void Fence(uint64_t epoch) {
    ShardMessage fence{.kind = NodeMessageKind::kFence};
    fence.shards.push_back({.id = 0, .epoch = epoch});
    Receive(NodeMessageKind::kFence, EncodeShardPayload(fence));
  }
  /// Whether the node has answered that it is fenced.
  [[nodiscard]] bool HasFenced() const {
    return std::any_of(sent.begin(), sent.end(), [](const std::string& message) {
      return DecodeNodeMessage(message)->kind == NodeMessageKind::kFenced;
    });
  }

  ManualClock clock;
  SimNetwork loop{clock};
  SimDisk disk{clock, 1};
  SeededRandom random{1};
  Replica replica;
  std::vector<std::string> sent;
  std::unique_ptr<ClusterMember> member;
  Topology topology;
};

TEST_F(ClusterMemberTest, FollowsThePrimaryOfTheNewestTopology) {
  Tell();
  EXPECT_EQ(replica.follows, 1U);
  ++topology.version;
  ++topology.shards[0].epoch;
  topology.shards[0].primary = 2;
  Tell();
  EXPECT_EQ(replica.follows, 2U);
}

// Otherwise it could confirm a record that the next primary lacks.
TEST_F(ClusterMemberTest, AFenceOutlastsTheProcess) {
  Tell();
  Fence(6);
  EXPECT_TRUE(HasFenced());
  EXPECT_EQ(replica.follows, kNoNode);
  Restart();
  Tell();
  EXPECT_EQ(replica.follows, kNoNode);
  ++topology.version;
  topology.shards[0].epoch = 6;
  Tell();
  EXPECT_EQ(replica.follows, 1U);
}

// Its primary counts on what it has confirmed in its incarnation.
TEST_F(ClusterMemberTest, AReplicaThatGivesUpItsRecordsBeginsANewIncarnation) {
  Tell();
  const uint64_t incarnation = member->incarnation();
  while (!member->BeginNewIncarnation()) Pass(1);
  EXPECT_NE(member->incarnation(), incarnation);
  const uint64_t next = member->incarnation();
  Restart();
  EXPECT_EQ(member->incarnation(), next);
}

TEST_F(ClusterMemberTest, ABusyReplicaKeepsItsRoleUntilItsCommandHasEnded) {
  Tell();
  replica.busy = true;
  Fence(6);
  ++topology.version;
  topology.shards[0].epoch = 6;
  topology.shards[0].primary = 2;
  Tell();
  EXPECT_FALSE(HasFenced());
  EXPECT_EQ(replica.follows, 1U);
  replica.busy = false;
  Pass(100);
  EXPECT_EQ(replica.follows, 2U);
}

TEST_F(ClusterMemberTest, ANodeWithoutItsClusterFoundsAnotherOne) {
  Tell();
  EXPECT_FALSE(member->Bootstrap());
  ASSERT_TRUE(member->Recover());
  Pass(1000);
  EXPECT_NE(member->topology()->cluster, topology.cluster);
  EXPECT_GT(member->topology()->shards[0].epoch, 1'000'000U);
  EXPECT_TRUE(replica.leads);
  EXPECT_TRUE(member->Serves());
  Restart();
  Pass(1000);
  EXPECT_TRUE(member->Serves());
}

}  // namespace
}  // namespace cloakroom
