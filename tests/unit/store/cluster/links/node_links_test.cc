// Nodes reach each other through all that happens to connections.

#include "store/cluster/links/node_links.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "store/cluster/links/link_network.h"
#include "tests/unit/store/cluster/links/link_machines.h"
#include "tests/unit/store/cluster/links/log_lines.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Pair;
using testing::SizeIs;

const std::string kKeyA(32, 'a');
const std::string kKeyB(32, 'b');

TEST(NodeLinksTest, AnAnswerReturnsOverTheSameConnection) {
  LinkMachines machines(2);
  machines.Start(0);
  machines.Start(1);
  machines.Send(0, 1, "question");
  machines.Pass(20);
  ASSERT_THAT(machines[1].received, ElementsAre(Pair(machines.AddressOf(0), "question")));
  machines[1].links->Send(machines[1].received[0].first, "answer");
  machines.Pass(5);
  EXPECT_THAT(machines[0].received, ElementsAre(Pair(machines.AddressOf(1), "answer")));
  EXPECT_EQ(machines.cluster.counts().connects, 1U);
}

// Leases end within a third of a second, so each pass of the loop that a message waits counts.
TEST(NodeLinksTest, AMessageLeavesInTheCall) {
  LinkMachines machines(2);
  machines.Start(0);
  machines.Start(1);
  machines.Send(0, 1, "first");
  machines.Pass(20);
  machines.Send(0, 1, "second");
  machines.cluster.Advance(1);
  machines.cluster.machine(1).Poll();  // the sender's loop does not run
  EXPECT_THAT(machines[1].received, SizeIs(2));
}

TEST(NodeLinksTest, NodesThatConnectAtOnceLoseNothing) {
  LinkMachines machines(2);
  machines.Start(0);
  machines.Start(1);
  for (int i = 0; i < 100; ++i) {
    machines.Send(0, 1, std::to_string(i));
    machines.Send(1, 0, std::to_string(i));
    machines.Pass(100);
  }
  EXPECT_EQ(machines.cluster.counts().connects, 2U);
  for (const size_t i : {0, 1}) {
    ASSERT_THAT(machines[i].received, SizeIs(100));
    EXPECT_EQ(machines[i].received.back().second, "99");
  }
}

// The peer's users may have nothing to say. That does not mean that it is dead.
TEST(NodeLinksTest, AConnectionStaysThoughOnlyOneSideSpeaks) {
  LinkMachines machines(2);
  machines.Start(0);
  machines.Start(1);
  for (int i = 0; i < 100; ++i) {
    machines.Send(0, 1, "news");
    machines.Pass(100);
  }
  EXPECT_EQ(machines.cluster.counts().connects, 1U);
  EXPECT_THAT(machines[1].received, SizeIs(100));
  EXPECT_THAT(machines[0].received, IsEmpty());
}

TEST(NodeLinksTest, AMessageWaitsForAPeerThatStartsLater) {
  LinkMachines machines(2);
  machines.Start(0);
  machines.Send(0, 1, "early");
  machines.Pass(30);
  machines.Start(1);
  machines.Pass(80);
  EXPECT_THAT(machines[1].received, SizeIs(1)) << "the first pause is short";
  machines[1].links.reset();
  machines[1].received.clear();
  machines.Pass(1100);
  for (int i = 0; i < 20; ++i) {
    machines.Send(0, 1, "later");
    machines.Pass(100);
  }
  machines.Start(1);
  machines.Pass(1100);
  EXPECT_FALSE(machines[1].received.empty()) << "the longest pause is a second";
}

// Whoever starts after minutes must not get the leases of that time.
TEST(NodeLinksTest, AMessageThatHasWaitedLongIsDropped) {
  LinkMachines machines(2);
  machines.Start(0);
  machines.Send(0, 1, "old");
  machines.Pass(4000);
  machines.Start(1);
  machines.Send(0, 1, "new");
  machines.Pass(1100);
  EXPECT_THAT(machines[1].received, ElementsAre(Pair(machines.AddressOf(0), "new")));
}

TEST(NodeLinksTest, WithoutAConnectionNewMessagesDisplaceOldOnes) {
  LinkMachines machines(2);
  machines.Start(0);
  for (char each = 'a'; each <= 'j'; ++each)
    machines.Send(0, 1, std::string((size_t{1} << 20) + 1024, each));
  machines.Start(1);
  machines.Pass(200);
  ASSERT_THAT(machines[1].received, SizeIs(3)) << "what fits 4 MiB";
  EXPECT_EQ(machines[1].received.front().second, std::string((size_t{1} << 20) + 1024, 'h'));
  EXPECT_EQ(machines[1].received.back().second.back(), 'j');
}

TEST(NodeLinksTest, ALongMessagePassesANetworkThatTakesLittleAtOnce) {
  LinkMachines machines(2, 2000);
  machines.Start(0);
  machines.Start(1);
  const std::string message(size_t{2} << 20, 'm');
  machines.Send(0, 1, message);
  machines.Send(0, 1, "last");
  machines.Pass(2800);
  ASSERT_THAT(machines[1].received, SizeIs(2));
  EXPECT_EQ(machines[1].received[0].second, message);
  EXPECT_EQ(machines.cluster.counts().connects, 1U) << "slow is not stuck";
  machines.Send(0, 1, message + "m");
  machines.Pass(100);
  EXPECT_THAT(machines[1].received, SizeIs(2)) << "one that is too long";
}

// The power of a machine fails, and it comes back. Nobody has told the other side.
TEST(NodeLinksTest, ADeadConnectionIsReplaced) {
  LinkMachines machines(2);
  machines.Start(0);
  machines.Start(1);
  machines.Send(0, 1, "before");
  machines.Pass(20);
  machines.cluster.machine(1).vanishes = true;
  machines[1].links.reset();
  machines.cluster.machine(1).vanishes = false;
  machines[1].received.clear();
  machines.Start(1);
  for (int i = 0; i < 40; ++i) {
    machines.Send(0, 1, "after");
    machines.Pass(100);
  }
  EXPECT_GE(machines[1].received.size(), 5U);
  EXPECT_THAT(machines[0].links->links(), SizeIs(1));
}

TEST(NodeLinksTest, AConnectionThatTakesNoBytesIsReplaced) {
  LinkMachines machines(2, 10'000);
  machines.Start(0);
  machines.Start(1);
  machines.Send(0, 1, "before");
  machines.Pass(20);
  machines.cluster.machine(1).stopped = true;
  machines.Send(0, 1, std::string(100'000, 'x'));
  machines.Pass(900);
  EXPECT_THAT(machines[0].links->links(), SizeIs(1));
  EXPECT_GT(machines[0].links->links()[0].queued_bytes, 50'000U);
  machines.Pass(600);
  EXPECT_THAT(machines[0].links->links(), IsEmpty());
  machines.cluster.machine(1).stopped = false;
  machines.Send(0, 1, "after");
  machines.Pass(1100);
  EXPECT_EQ(machines[1].received.back().second, "after");
}

// While a process is held up, its peers' answers wait in the kernel. They are read before the peers
// are judged.
TEST(NodeLinksTest, ANodeThatWasHeldUpKeepsItsConnections) {
  LinkMachines machines(2);
  machines.Start(0);
  machines.Start(1);
  machines.Send(0, 1, "before");
  machines.Pass(20);
  machines.Send(0, 1, "during");
  machines.cluster.machine(0).stopped = true;
  machines.Pass(1000);
  machines.Send(1, 0, "answer");
  machines.Pass(2700);
  machines.cluster.machine(0).stopped = false;
  machines.Pass(1000);
  EXPECT_THAT(machines[0].received, SizeIs(1));
  EXPECT_THAT(machines[0].links->links(), SizeIs(1));
  EXPECT_EQ(machines.cluster.counts().connects, 1U);
}

TEST(NodeLinksTest, AConnectionWithoutMessagesIsClosed) {
  LinkMachines machines(2);
  machines.Start(0);
  machines.Start(1);
  machines.Send(0, 1, "once");
  machines.Pass(59'000);
  ASSERT_THAT(machines[0].links->links(), SizeIs(1));
  const NodeLinks::Link link = machines[0].links->links()[0];
  EXPECT_EQ(link.peer, 2U);
  EXPECT_EQ(link.address, machines.AddressOf(1));
  EXPECT_TRUE(link.outgoing);
  EXPECT_FALSE(machines[1].links->links()[0].outgoing);
  machines.Pass(2000);
  EXPECT_THAT(machines[0].links->links(), IsEmpty());
  EXPECT_THAT(machines[1].links->links(), IsEmpty());
  machines.Send(0, 1, "again");
  machines.Pass(50);
  EXPECT_THAT(machines[1].received, SizeIs(2));
}

// Somebody has copied a data directory, and started a second node with it.
TEST(NodeLinksTest, ANodeWithTheSameIdIsRefused) {
  const LogLines lines;
  LinkMachines machines(2);
  machines.Start(0, 7, {kKeyA});
  machines.Start(1, 7, {kKeyA});
  for (int i = 0; i < 30; ++i) {
    machines.Send(0, 1, "hello");
    machines.Pass(100);
  }
  EXPECT_THAT(machines[1].received, IsEmpty());
  EXPECT_GT(machines.cluster.counts().connects, 2U);
  EXPECT_THAT(lines.all(), ElementsAre(HasSubstr("copy of the other's data directory"),
                                       HasSubstr("copy of the other's data directory")))
      << "one line of each node";
}

// All nodes may get one list of addresses, with their own among them.
TEST(NodeLinksTest, TheOwnAddressIsNoTrouble) {
  const LogLines lines;
  LinkMachines machines(1);
  machines.Start(0);
  machines.Send(0, 0, "hello");
  std::optional<Result<StreamPtr>> made;
  const ConnectingPtr connecting =
      machines[0].links->Open(machines.AddressOf(0), kNoNode, LinkUse::kCommands,
                              [&](Result<StreamPtr> result) { made.emplace(std::move(result)); });
  machines.Pass(2000);
  EXPECT_THAT(machines[0].received, IsEmpty());
  ASSERT_TRUE(made && !*made);
  EXPECT_EQ(made->error().code, Code::kInvalid);
  EXPECT_THAT(lines.all(), IsEmpty());
}

TEST(NodeLinksTest, OpenReachesTheExpectedNodeAlone) {
  LinkMachines machines(2);
  machines.Start(0);
  machines.Start(1);
  std::optional<Result<StreamPtr>> made;
  const auto open = [&](NodeId expected) {
    made.reset();
    return machines[0].links->Open(
        machines.AddressOf(1), expected, LinkUse::kCommands,
        [&](Result<StreamPtr> result) { made.emplace(std::move(result)); });
  };
  ConnectingPtr connecting = open(3);
  EXPECT_FALSE(made);
  machines.Pass(20);
  ASSERT_TRUE(made && !*made);
  EXPECT_THAT(made->error().message, HasSubstr("node 0000000000000003 was expected"));
  EXPECT_THAT(machines[1].accepted, IsEmpty());
  connecting = open(2);
  machines.Pass(20);
  ASSERT_TRUE(made && *made);
  ASSERT_THAT(machines[1].accepted, SizeIs(1));
  EXPECT_EQ(machines[1].accepted[0].use, LinkUse::kCommands);
  EXPECT_EQ(machines[1].accepted[0].peer, 1U);
}

TEST(NodeLinksTest, ReplicasConnectAsByAPlainNetwork) {
  LinkMachines machines(2);
  machines.Start(0);
  machines.Start(1);
  LinkNetwork network(*machines[0].links);
  StreamPtr stream;
  const ConnectingPtr connecting = network.Connect(
      machines.AddressOf(1), [&](Result<StreamPtr> made) { stream = *std::move(made); });
  machines.Pass(20);
  ASSERT_NE(stream, nullptr);
  ASSERT_THAT(machines[1].accepted, SizeIs(1));
  EXPECT_EQ(machines[1].accepted[0].use, LinkUse::kReplication);
  EXPECT_EQ(stream->TryWrite("hello"), 5U);
}

TEST(NodeLinksTest, ASecretIsReplacedWithoutLosingConnections) {
  LinkMachines machines(3);
  machines.Start(0, 1, {kKeyA});
  machines.Start(1, 2, {kKeyA});
  machines.Send(0, 1, "old key");
  machines.Pass(20);
  machines[1].links->SetTls(TlsContext::WithKeys(std::vector{kKeyA, kKeyB}).value());
  machines.Start(2, 3, {kKeyB});
  machines.Send(0, 1, "old connection");
  machines.Send(2, 1, "new key");
  machines.Pass(20);
  EXPECT_THAT(machines[1].received, SizeIs(3));
  EXPECT_EQ(machines.cluster.counts().connects, 2U);
  machines.Send(2, 0, "unknown key");
  machines.Pass(500);
  EXPECT_THAT(machines[0].received, IsEmpty());
}

TEST(NodeLinksTest, APeerThatNeverAnswersEndsTheHandshake) {
  LinkMachines machines(2);
  machines.Start(0);
  std::vector<StreamPtr> silent;
  ListenAddress address;
  address.port = LinkMachines::kPort;
  const ListenerPtr listener =
      machines.cluster.machine(1)
          .Listen(address, [&](StreamPtr stream) { silent.push_back(std::move(stream)); })
          .value();
  std::optional<Result<StreamPtr>> made;
  const ConnectingPtr connecting =
      machines[0].links->Open(machines.AddressOf(1), kNoNode, LinkUse::kCommands,
                              [&](Result<StreamPtr> result) { made.emplace(std::move(result)); });
  machines.Pass(4900);
  EXPECT_FALSE(made);
  machines.Pass(200);
  ASSERT_TRUE(made && !*made);
  EXPECT_THAT(made->error().message, HasSubstr("timed out"));
}

// This test is for the sanitizers.
TEST(NodeLinksTest, ANodeCanStopAtAnyTime) {
  for (TimeMs at_ms = 0; at_ms < 12; ++at_ms)
    for (const size_t stops : {0, 1}) {
      LinkMachines machines(2);
      machines.Start(0);
      machines.Start(1);
      machines.Send(0, 1, "hello");
      machines.Send(1, 0, "hello");
      int calls = 0;
      ConnectingPtr closed = machines[0].links->Open(machines.AddressOf(1), kNoNode,
                                                     LinkUse::kCommands, [&](auto) { ++calls; });
      bool ended = false;
      const ConnectingPtr kept = machines[0].links->Open(
          machines.AddressOf(1), kNoNode, LinkUse::kCommands, [&](auto) { ended = true; });
      machines.Pass(at_ms);
      closed.reset();
      const int calls_before = calls;
      machines[stops].links.reset();
      machines.Pass(6000);
      EXPECT_EQ(calls, calls_before);
      EXPECT_TRUE(ended) << "what Open has begun goes on without its NodeLinks";
    }
}

}  // namespace
}  // namespace cloakroom
