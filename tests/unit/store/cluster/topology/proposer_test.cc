#include "store/cluster/topology/proposer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_network.h"
#include "tests/unit/store/cluster/topology/example_topology.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;

/// Version 10 with voters 1, 2 and 3, among nodes 1 to 6.
Topology SixNodes() {
  Topology topology;
  topology.cluster = 1;
  topology.version = 10;
  topology.author = 10;
  topology.list = 1;
  topology.voters = topology.voters_before = {1, 2, 3};
  for (NodeId id = 1; id <= 6; ++id)
    topology.nodes.push_back({.id = id, .host = "n", .port = 1, .link_port = 1});
  return topology;
}

class ProposerTest : public testing::Test {
 protected:
  /// A document that replaces `before`, with `voters`.
  static TopologyDocumentPtr After(const TopologyDocumentPtr& before, std::vector<NodeId> voters,
                                   uint64_t author) {
    Topology next = before->topology;
    next.voters = std::move(voters);
    return *SuccessorOf(before->topology, next, author);
  }
  void Promise(NodeId from, uint64_t accepted, TopologyDocumentPtr document) {
    proposer.Promised(from, {.kind = NodeMessageKind::kPromise,
                             .ballot = ballot,
                             .other = {.counter = accepted, .run = 1},
                             .document = std::move(document)});
  }
  void Accepted(NodeId from) {
    proposer.Accepted(from, {.kind = NodeMessageKind::kAccepted, .ballot = ballot});
  }
  void Refuse(NodeId from) {
    proposer.Refused(from, {.kind = NodeMessageKind::kRefused, .ballot = ballot});
  }
  std::vector<NodeId> Asked() { return std::exchange(asked, {}); }

  ManualClock clock;
  SimNetwork loop{clock};
  SeededRandom random{1};
  std::vector<NodeId> asked;     // who got a Prepare
  std::vector<NodeId> offered;   // who got an Accept
  TopologyDocumentPtr proposed;  // with it
  TopologyDocumentPtr chosen;
  Ballot ballot;
  int idle = 0;
  Proposer proposer{loop,
                    random,
                    7,
                    {.send =
                         [this](const TopologyNode& to, const RegisterMessage& message) {
                           ballot = message.ballot;
                           const bool asks = message.kind == NodeMessageKind::kPrepare;
                           (asks ? asked : offered).push_back(to.id);
                           if (!asks) proposed = message.document;
                         },
                     .chosen = [this](Ballot /*ballot*/,
                                      const TopologyDocumentPtr& document) { chosen = document; },
                     .idle = [this](bool /*nothing_found*/) { ++idle; }}};
  TopologyDocumentPtr base = *EncodeTopology(SixNodes());
};

TEST_F(ProposerTest, ReplacesTheDocumentThatItKnows) {
  proposer.OnTopologyChanged(base);
  const TopologyDocumentPtr next = After(base, {1, 2, 4}, 11);
  proposer.Begin(next, nullptr);
  EXPECT_THAT(Asked(), ElementsAre(1, 2, 3));
  Promise(1, 5, nullptr);
  EXPECT_EQ(proposed, nullptr);
  Promise(1, 5, nullptr);
  EXPECT_EQ(proposed, nullptr) << "a repeated answer counts once";
  Promise(2, 5, nullptr);
  EXPECT_EQ(proposed, next);
  EXPECT_THAT(offered, ElementsAre(1, 2, 4, 3));
  Accepted(1);
  Accepted(4);
  EXPECT_EQ(chosen, nullptr) << "two of the three former voters are needed as well";
  Accepted(3);
  EXPECT_EQ(chosen, next);
  EXPECT_FALSE(proposer.busy());
}

// It may be chosen already, so nobody may put another one in its place.
TEST_F(ProposerTest, FinishesWhatAnotherHasBegun) {
  proposer.OnTopologyChanged(base);
  const TopologyDocumentPtr theirs = After(base, {4, 5, 6}, 12);
  proposer.Begin(After(base, {1, 2, 3}, 11), nullptr);
  EXPECT_THAT(Asked(), ElementsAre(1, 2, 3));
  Promise(1, 6, theirs);
  EXPECT_THAT(Asked(), ElementsAre(4, 5, 6));
  Promise(2, 5, nullptr);
  Promise(4, 0, nullptr);
  EXPECT_EQ(proposed, nullptr) << "two of the three new voters are needed as well";
  Promise(5, 0, nullptr);
  EXPECT_EQ(proposed, theirs);
}

TEST_F(ProposerTest, FindsTheDocumentWithoutKnowingAny) {
  proposer.Begin(nullptr, After(base, {1, 2, 4}, 11));
  EXPECT_THAT(Asked(), ElementsAre(1, 2, 4, 3));
  Promise(2, 5, base);
  Promise(3, 5, base);
  EXPECT_EQ(proposed, base);
}

TEST_F(ProposerTest, WaitsForMoreWhenOneVoterIsBehind) {
  const TopologyDocumentPtr newest = After(base, {1, 2, 3}, 11);
  proposer.OnTopologyChanged(newest);
  proposer.Begin(nullptr, nullptr);
  Promise(1, 4, base);
  Promise(2, 5, nullptr);
  EXPECT_EQ(idle, 1) << "a majority has promised, and nothing newer is found";
  EXPECT_EQ(proposed, nullptr);
}

// Many that want to change something must not refuse each other for ever, and a slow disk must not
// be given up each time just before it answers.
TEST_F(ProposerTest, WaitsLongerEachTime) {
  proposer.OnTopologyChanged(base);
  for (const TimeMs limit : {250, 500, 1000, 2000, 4000, 5000, 5000}) {
    proposer.Begin(nullptr, nullptr);
    const Ballot before = ballot;
    clock.Advance(limit - 1);
    loop.Poll();
    Promise(1, 5, nullptr);
    clock.Advance(1);
    loop.Poll();
    const int idle_before = idle;
    Promise(2, 5, nullptr);
    EXPECT_EQ(idle, idle_before) << "the attempt has ended after " << limit;
    EXPECT_EQ(ballot, before);
    loop.Pass(2010);
    EXPECT_EQ(idle, idle_before + 1);
    EXPECT_FALSE(proposer.busy());
  }
}

TEST_F(ProposerTest, EndsAnAttemptThatCannotSucceed) {
  proposer.OnTopologyChanged(base);
  const TopologyDocumentPtr next = After(base, {1, 2, 3}, 11);
  proposer.Begin(next, nullptr);
  Refuse(3);
  loop.Pass(70);
  EXPECT_EQ(idle, 1) << "somebody else has begun";
  proposer.Begin(next, nullptr);
  Promise(1, 5, nullptr);
  Promise(2, 5, nullptr);
  Refuse(3);
  loop.Pass(100);
  EXPECT_EQ(idle, 1) << "two may still accept";
  Refuse(1);
  loop.Pass(130);
  EXPECT_EQ(idle, 2);
}

}  // namespace
}  // namespace cloakroom
