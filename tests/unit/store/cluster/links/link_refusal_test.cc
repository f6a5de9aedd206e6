// What a node tells those who should not have connected, and what they cost it. The connections are
// plain, so that the test can write any bytes.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/base/coding.h"
#include "store/cluster/links/node_links.h"
#include "store/cluster/topology/features.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_network.h"
#include "tests/unit/store/cluster/links/log_lines.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

constexpr uint16_t kPort = 7100;
constexpr NodeId kNode = 1;

class LinkRefusalTest : public testing::Test {
 protected:
  LinkRefusalTest() { EXPECT_TRUE(links.Start()); }

  static ListenAddress At(std::string host) {
    ListenAddress address;
    address.host = std::move(host);
    address.port = kPort;
    return address;
  }
  NodeLinks::Options OptionsWith(std::string host) {
    return {.node = kNode, .address = {"127.0.0.1", kPort}, .listen = {At(std::move(host))}};
  }
  /// Sends a greeting. Returns the answer.
  LinkAnswer AnswerTo(const std::string& greeting) {
    const SimPeerPtr peer = network.Connect(kPort);
    peer->Send(greeting);
    network.Settle();
    return DecodeLinkAnswer(peer->Take()).value();
  }

  LogLines lines;
  ManualClock clock;
  SimNetwork network{clock};
  SeededRandom random{1};
  TlsLayer tls{network};
  std::vector<std::string> received;
  NodeLinks links{{clock, network, network, tls, random},
                  OptionsWith("127.0.0.1"),
                  {.received = [this](const PeerAddress& /*from*/, std::string_view message) {
                    received.emplace_back(message);
                  }}};
};

const LinkHello kGood{.use = LinkUse::kMessages, .node = 2, .run = 3, .address = {"", 7200}};

TEST_F(LinkRefusalTest, SomebodyElsesClientGetsAReasonToRead) {
  for (int i = 0; i < 50; ++i) {
    const SimPeerPtr peer = network.Connect(kPort);
    peer->Send("*1\r\n$4\r\nPING\r\n");
    network.Settle();
    EXPECT_THAT(peer->Take(), HasSubstr("this port is for nodes of Cloakroom"));
    EXPECT_FALSE(peer->closed) << "it has the time to read that";
    network.Pass(1100);
    EXPECT_TRUE(peer->closed);
  }
  EXPECT_THAT(lines.all(), ElementsAre(HasSubstr("A connection from 127.0.0.1 failed: this port")));
}

TEST_F(LinkRefusalTest, ThoseWhoSayNothingMustGo) {
  std::vector<SimPeerPtr> peers;
  for (int i = 0; i < 1000; ++i) peers.push_back(network.Connect(kPort));
  network.Settle();
  EXPECT_EQ(network.streams(), 256U);
  EXPECT_TRUE(peers.front()->closed);
  EXPECT_FALSE(peers.back()->closed);
  EXPECT_EQ(AnswerTo(EncodeLinkHello(kGood)).refusal, "") << "others are still served";
  network.Pass(5100);
  EXPECT_EQ(network.streams(), 1U);
}

TEST_F(LinkRefusalTest, APeerThatDoesNotFitIsToldWhy) {
  LinkHello hello = kGood;
  hello.version = hello.oldest = 9;
  EXPECT_THAT(AnswerTo(EncodeLinkHello(hello)).refusal, HasSubstr("speaks versions 9 to 9"));
  hello = kGood;
  hello.use = static_cast<LinkUse>(77);
  EXPECT_THAT(AnswerTo(EncodeLinkHello(hello)).refusal, HasSubstr("connections of kind 77"));
  hello = kGood;
  hello.expected = 5;
  EXPECT_THAT(AnswerTo(EncodeLinkHello(hello)).refusal, HasSubstr("not node 0000000000000001"));
  hello = kGood;
  hello.node = kNode;
  EXPECT_THAT(AnswerTo(EncodeLinkHello(hello)).refusal, HasSubstr("two nodes have the id"));
  EXPECT_THAT(links.links(), IsEmpty());
  hello = kGood;
  hello.version = 9;
  EXPECT_EQ(AnswerTo(EncodeLinkHello(hello)).refusal, "") << "a newer build that speaks ours too";
}

/// A greeting as 0.7.0 and earlier releases send it.
std::string WithoutBuild(const LinkHello& hello) {
  std::string bytes = EncodeLinkHello(hello);
  bytes.resize(bytes.size() - sizeof hello.build);
  StoreInt(bytes.data() + 4, static_cast<uint16_t>(bytes.size()));
  return bytes;
}

Topology ListingPeerWith(uint32_t build) {
  Topology topology;
  topology.nodes = {{.id = kGood.node, .host = "127.0.0.1", .port = 6380, .link_port = 7200}};
  topology.nodes[0].build = build;
  return topology;
}

constexpr std::string_view kTooOld = "The node at 127.0.0.1:6380 runs a version before 0.7.0";

TEST_F(LinkRefusalTest, APeerThatNamesNoBuildIsJudgedByItsEntry) {
  links.Learn(ListingPeerWith(kOldestNodeBuild));
  EXPECT_EQ(AnswerTo(WithoutBuild(kGood)).refusal, "");
  links.Learn(ListingPeerWith(kOldestNodeBuild - 1));
  EXPECT_THAT(AnswerTo(WithoutBuild(kGood)).refusal, HasSubstr(kTooOld));
  EXPECT_THAT(links.builds().Refusals(), ElementsAre(HasSubstr(kTooOld)));
}

TEST_F(LinkRefusalTest, ANamedBuildOverridesAnOutdatedEntry) {
  links.Learn(ListingPeerWith(3));
  EXPECT_EQ(AnswerTo(EncodeLinkHello(kGood)).refusal, "");
  EXPECT_THAT(links.builds().Refusals(), IsEmpty());
  LinkHello old = kGood;
  old.node = 7;
  old.build = kOldestNodeBuild - 1;
  EXPECT_THAT(AnswerTo(EncodeLinkHello(old)).refusal, HasSubstr("runs a version before"));
}

TEST_F(LinkRefusalTest, AnOldNodeIsDisconnectedWhenItProposesToJoin) {
  const SimPeerPtr peer = network.Connect(kPort);
  peer->Send(WithoutBuild(kGood));
  network.Settle();
  EXPECT_TRUE(links.builds().CheckSender(kGood.node, ListingPeerWith(kOldestNodeBuild)));
  EXPECT_FALSE(links.builds().CheckSender(kGood.node, ListingPeerWith(kOldestNodeBuild - 1)));
  peer->Send(std::string("\5\0\0\0\1hello", 10));
  network.Settle();
  EXPECT_THAT(received, IsEmpty());
  EXPECT_THAT(AnswerTo(WithoutBuild(kGood)).refusal, HasSubstr(kTooOld));
  network.Pass(5000);
  EXPECT_THAT(links.builds().Refusals(), IsEmpty());
}

// Each byte may come alone, and the first message right behind the greeting.
TEST_F(LinkRefusalTest, BytesMayBeCutAnywhere) {
  std::string bytes = EncodeLinkHello(kGood);
  const std::string_view message("\5\0\0\0\1hello", 10);
  const std::string_view unknown("\2\0\0\0\x63no", 7);
  bytes.append(message).append(unknown).append(message);
  for (const size_t piece_bytes : {size_t{1}, bytes.size()}) {
    const SimPeerPtr peer = network.Connect(kPort);
    for (size_t at = 0; at < bytes.size(); at += piece_bytes) {
      peer->Send(bytes.substr(at, piece_bytes));
      network.Settle();
    }
    EXPECT_THAT(std::exchange(received, {}), ElementsAre("hello", "hello"));
  }
  ASSERT_THAT(links.links(), SizeIs(2));
  EXPECT_EQ(links.links()[0].address, (PeerAddress{"127.0.0.1", 7200}));
}

TEST_F(LinkRefusalTest, AFrameThatIsTooLongEndsTheConnection) {
  const SimPeerPtr peer = network.Connect(kPort);
  peer->Send(EncodeLinkHello(kGood) + "\xff\xff\xff\xff\1");
  network.Settle();
  EXPECT_TRUE(peer->closed);
  EXPECT_THAT(lines.all(), ElementsAre(HasSubstr("too long")));
}

TEST_F(LinkRefusalTest, WithoutASecretNothingLeavesThisMachine) {
  std::optional<Result<StreamPtr>> made;
  const ConnectingPtr connecting =
      links.Open({"10.0.0.2", kPort}, kNoNode, LinkUse::kCommands,
                 [&](Result<StreamPtr> result) { made.emplace(std::move(result)); });
  EXPECT_THAT(network.Connects(), IsEmpty());
  network.Settle();
  ASSERT_TRUE(made && !*made);
  EXPECT_THAT(made->error().message, HasSubstr("cluster-secret-file"));

  NodeLinks open({clock, network, network, tls, random}, OptionsWith("*"), {});
  const Result<void> started = open.Start();
  ASSERT_FALSE(started);
  EXPECT_THAT(started.error().message, HasSubstr("cluster-secret-file"));
}

// What listens there is not a node: it may answer anything, or nothing.
TEST_F(LinkRefusalTest, AnotherServerIsNotTakenForANode) {
  std::optional<Result<StreamPtr>> made;
  const ConnectingPtr connecting =
      links.Open({"127.0.0.1", 6379}, kNoNode, LinkUse::kCommands,
                 [&](Result<StreamPtr> result) { made.emplace(std::move(result)); });
  const SimPeerPtr server = network.LetConnect();
  server->Send("-ERR unknown command\r\n");
  network.Settle();
  ASSERT_TRUE(made && !*made);
  EXPECT_TRUE(server->closed);
}

}  // namespace
}  // namespace cloakroom
