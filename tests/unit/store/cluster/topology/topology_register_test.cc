#include "store/cluster/topology/topology_register.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "store/cluster/topology/node_message.h"
#include "tests/unit/store/cluster/topology/register_machines.h"

namespace cloakroom {
namespace {

using Outcome = TopologyRegister::Outcome;
using testing::ElementsAre;
using testing::HasSubstr;

class TopologyRegisterTest : public testing::Test {
 protected:
  ~TopologyRegisterTest() override { EXPECT_EQ(machines.problem, ""); }

  Topology Newest(size_t i) { return *machines[i].node->newest(); }
  Topology With(size_t i, const std::string& value) {
    Topology next = Newest(i);
    next.settings["x"] = value;
    return next;
  }
  Topology WithVoters(size_t i, const std::vector<size_t>& voters) {
    Topology next = Newest(i);
    next.voters.clear();
    for (const size_t voter : voters) next.voters.push_back(machines[voter].id);
    std::sort(next.voters.begin(), next.voters.end());
    return next;
  }

  RegisterMachines machines{1, 5};
};

TEST_F(TopologyRegisterTest, AChangeReachesAllNodes) {
  machines.Form(3);
  EXPECT_EQ(machines.Replace(4, With(4, "1")), Outcome::kOk) << "any node may change it";
  machines.Pass(10);
  for (size_t i = 0; i < 5; ++i) EXPECT_EQ(Newest(i).settings["x"], "1") << i;
}

TEST_F(TopologyRegisterTest, APrimaryThatHasMissedAVersionIsToldWhenItIsAsked) {
  machines.Form(3);
  machines.passes = [](const RegisterMachines::Message& message) { return message.to != 4; };
  Topology next = Newest(0);
  next.shards = {{.id = 0,
                  .primary = machines[4].id,
                  .run = 1,
                  .replicas = {{.node = machines[4].id, .incarnation = 1, .in_sync = true}}}};
  ASSERT_EQ(machines.Replace(0, next), Outcome::kOk);
  const auto knows_soon = [this] {
    for (int i = 0; i < 10; ++i, machines.Pass(10))
      if (machines[0].node->AskIfPrimariesKnow(machines[0].version())) return true;
    return false;
  };
  EXPECT_FALSE(knows_soon());
  machines.passes = [](const RegisterMachines::Message& /*message*/) { return true; };
  EXPECT_TRUE(knows_soon());
  EXPECT_EQ(machines[4].version(), machines[0].version());
}

// The files may be from a time when the cluster had not grown yet.
TEST_F(TopologyRegisterTest, AnOnlyVoterWhoseFilesMayBeOldFirstListensToOthers) {
  machines.Form(1);
  machines.passes = [](const RegisterMachines::Message& /*message*/) { return false; };
  for (const bool is_same_boot : {true, false}) {
    machines[0].node->KeepReplica({.shard = 0, .incarnation = 1, .boot = is_same_boot ? 0U : 7U},
                                  [] {});
    machines.Pass(100);
    machines.Kill(0);
    machines.Start(0);
    machines.Pass(3500);
    EXPECT_EQ(machines[0].version() != 0, is_same_boot);
    machines.Pass(1000);
    EXPECT_NE(machines[0].version(), 0U) << "it may be alone indeed";
  }
}

// Of several changes to one version, one succeeds.
TEST_F(TopologyRegisterTest, ChangesAreMadeInTurn) {
  machines.Form(3);
  std::vector<Outcome> outcomes;
  const auto replace = [&](const std::string& value) {
    const Topology next = With(0, value);
    EXPECT_TRUE(machines[0]
                    .node
                    ->Replace(next.version, next,
                              [&outcomes](Outcome outcome) { outcomes.push_back(outcome); })
                    .has_value());
  };
  replace("1");
  replace("2");
  EXPECT_TRUE(outcomes.empty()) << "called back from within the call";
  machines.Pass(100);
  EXPECT_THAT(outcomes, ElementsAre(Outcome::kOk, Outcome::kConflict));
  replace("3");
  machines.Pass(100);
  EXPECT_EQ(outcomes.back(), Outcome::kOk);
  EXPECT_EQ(Newest(0).settings["x"], "3");
}

TEST_F(TopologyRegisterTest, AWrongDocumentIsRefusedWithTheReason) {
  machines.Form(3);
  Topology next = Newest(0);
  next.voters = {};
  const auto taken = machines[0].node->Replace(next.version, next, [](Outcome /*outcome*/) {});
  ASSERT_FALSE(taken.has_value());
  EXPECT_THAT(taken.error().message, HasSubstr("0 voters"));
}

TEST_F(TopologyRegisterTest, WithoutAQuorumTheOutcomeIsUnknown) {
  machines.Form(3);
  machines.Kill(1);
  machines.Kill(2);
  EXPECT_EQ(machines.Replace(0, With(0, "1")), Outcome::kUnknown);
  machines.Start(1);
  machines.Pass(10'000);
  EXPECT_LE(Newest(0).settings.count("x"), 1U) << "it may have been chosen or not";
  EXPECT_EQ(machines.Replace(0, With(0, "2")), Outcome::kOk);
}

// One step replaces a dead voter. After `kOk` nobody needs the former voters, even if all nodes
// restart.
TEST_F(TopologyRegisterTest, FormerVotersCanBeShutDown) {
  machines.Form(3);
  machines.Kill(0);
  EXPECT_EQ(machines.Replace(1, WithVoters(1, {1, 3, 4})), Outcome::kOk);
  EXPECT_TRUE(Newest(1).IsSettled());
  for (const size_t i : {1, 2, 3, 4}) machines.CutPower(i);
  for (const size_t i : {3, 4}) machines.Start(i);
  machines.Pass(5000);
  EXPECT_EQ(machines.Replace(4, With(4, "1")), Outcome::kOk);
}

// The author of a change of voters may die before it has confirmed them.
TEST_F(TopologyRegisterTest, AVoterConfirmsNewVoters) {
  machines.Form(3);
  const Topology next = WithVoters(4, {0, 1, 3});
  ASSERT_TRUE(
      machines[4].node->Replace(next.version, next, [](Outcome /*outcome*/) {}).has_value());
  while (machines[4].version() == next.version) machines.Pass(1);
  machines.Kill(4);
  EXPECT_FALSE(machines.chosen.rbegin()->second.IsSettled());
  machines.Pass(1000);
  EXPECT_EQ(Newest(0).version, next.version + 2);
  EXPECT_TRUE(Newest(0).IsSettled());
}

TEST_F(TopologyRegisterTest, TheOnlyVoterGoesOnAtOnceAfterARestart) {
  machines.Form(1);
  for (size_t i = 0; i < 5; ++i) machines.CutPower(i);
  machines.Start(0);
  machines.Pass(50);
  EXPECT_GE(machines[0].version(), 1U);
}

// A disk that was lost takes the promises with it. So the machine votes no more under the old id.
TEST_F(TopologyRegisterTest, ANodeWithoutItsDiskIsAnotherNode) {
  machines.Form(3);
  const NodeId before = machines[2].id;
  machines.ReplaceDisk(2);
  machines.Start(2);
  machines.Kill(1);
  EXPECT_NE(machines[2].id, before);
  machines.Pass(500);
  EXPECT_EQ(machines[2].version(), 3U) << "it joins the cluster";
  EXPECT_EQ(machines.Replace(0, With(0, "1")), Outcome::kUnknown) << "it is no voter";
}

TEST_F(TopologyRegisterTest, AClusterIsFoundedOnce) {
  machines.Form(3);
  EXPECT_EQ(machines[0].node->Bootstrap({}).error().code, Code::kUnavailable);
  EXPECT_EQ(machines[4].node->Bootstrap({}).error().code, Code::kUnavailable);
}

TEST_F(TopologyRegisterTest, OtherClustersAreRefused) {
  machines.Form(3);
  const NodeId node = machines[0].id;
  const auto receive = [&](const NodeMessage& message) {
    const auto taken = machines[0].node->Receive({"m1", 7000}, EncodeNodeMessage(message));
    return taken ? std::string() : taken.error().message;
  };
  const std::string payload =
      EncodeRegisterPayload({.ballot = {.counter = 1'000'000, .run = 1}, .version = 1'000});
  const ClusterId cluster = Newest(0).cluster;
  NodeMessage prepare{.kind = NodeMessageKind::kPrepare,
                      .cluster = cluster + 1,
                      .from = 1,
                      .to = node,
                      .payload = payload};
  EXPECT_THAT(receive(prepare), HasSubstr("a message from cluster"));
  prepare.cluster = kNoCluster;
  EXPECT_THAT(receive(prepare), HasSubstr("belongs to no cluster"));
  prepare.cluster = cluster;
  prepare.to = node + 1;
  EXPECT_THAT(receive(prepare), HasSubstr("a message for node"));
  prepare.to = node;
  EXPECT_EQ(receive(prepare), "");
  prepare.kind = static_cast<NodeMessageKind>(200);
  EXPECT_EQ(receive(prepare), "") << "a newer build may say more";
}

// A primary that is refused because of a document that nobody has finished must be able to finish
// it.
TEST_F(TopologyRegisterTest, RefreshFinishesWhatWasLeft) {
  machines.Form(3);
  const Topology next = With(4, "1");
  ASSERT_TRUE(
      machines[4].node->Replace(next.version, next, [](Outcome /*outcome*/) {}).has_value());
  machines.passes = [](const RegisterMachines::Message& message) {
    return DecodeNodeMessage(message.bytes)->kind != NodeMessageKind::kAccepted;
  };
  machines.Pass(100);
  machines.Kill(4);
  machines.passes = nullptr;
  machines.Pass(100);
  EXPECT_EQ(machines[0].version(), next.version) << "nobody knows that it is chosen";
  machines[0].node->Refresh();
  machines.Pass(100);
  EXPECT_EQ(Newest(0).settings["x"], "1");
}

}  // namespace
}  // namespace cloakroom
