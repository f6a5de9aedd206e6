// What becomes of forwarded requests when a channel or the primary is lost.

#include "redis_compat/forwarding/forwarding.h"
#include "tests/unit/redis_compat/forwarding/cluster_fixture.h"

namespace cloakroom {
namespace {

constexpr std::string_view kUncertain =
    "-UNCERTAIN The primary was lost: the command may or may not have been executed\r\n";

class ForwardingLossTest : public ClusterTest {
 protected:
  std::string AskPrimary(std::string_view bytes) {
    return Ask(Connect(static_cast<size_t>(primary)), bytes);
  }
  /// Moves `bytes` of what the forwarding node has sent, and lets the primary work.
  void Deliver(size_t bytes) {
    wires.back().far->Send(wires.back().near->Take().substr(0, bytes));
    nodes[static_cast<size_t>(primary)]->network.Settle();
  }
};

// A write is executed exactly once, unless its whole request was sent.
TEST_F(ForwardingLossTest, AWriteIsSentAgainUnlessItMayHaveBeenExecuted) {
  const std::string request = "*2\r\n$4\r\nINCR\r\n$1\r\nk\r\n";
  for (size_t cut = 0; cut <= request.size(); ++cut) {
    AskPrimary("DEL k\r\n");
    const SimPeerPtr peer = Connect(1);
    Ask(peer, "GET k\r\n");
    wires.back().near->window_bytes = cut;
    peer->Send(request);
    nodes[1]->network.Settle();
    Deliver(request.size());
    Break();
    Settle();
    nodes[1]->server->forwarding()->LinkIsUp();
    Settle();
    // A stream does not say whether its last byte has left.
    const bool sent = cut + 1 >= request.size();
    EXPECT_EQ(peer->Take(), sent ? kUncertain : ":1\r\n") << "cut at " << cut;
    EXPECT_EQ(AskPrimary("GET k\r\n"), cut + 1 == request.size() ? "$-1\r\n" : "$1\r\n1\r\n");
    peer->End();
    Settle();
  }
}

TEST_F(ForwardingLossTest, AReadIsSentAgain) {
  AskPrimary("SET k 1\r\n");
  const SimPeerPtr peer = Connect(1);
  peer->Send("GET k\r\nSTRLEN k\r\n");
  nodes[1]->network.Settle();
  Deliver(1000);
  Break();
  Settle();
  EXPECT_EQ(peer->Take(), "");
  Pass(ClientRoutes::kRetryMs);
  EXPECT_EQ(peer->Take(), "$1\r\n1\r\n:1\r\n");
}

// It may crash each primary before that can report it.
TEST_F(ForwardingLossTest, AReadIsNotSentToAThirdPrimary) {
  const SimPeerPtr peer = Connect(1);
  peer->Send("HGETALL k\r\n");
  for (const int next : {2, 0}) {
    nodes[1]->network.Settle();
    Deliver(1000);
    Break();
    SetPrimary(next);
  }
  Settle();
  EXPECT_EQ(peer->Take(), kUncertain);
}

// Each request has its own fate, and the answers keep their order.
TEST_F(ForwardingLossTest, ReadsAndWritesOfAPipelineAreToldApart) {
  const SimPeerPtr peer = Connect(1);
  peer->Send("GET k\r\nINCR k\r\nGET k\r\nINCR k\r\nGET k\r\n");
  nodes[1]->network.Settle();
  Deliver(1000);
  Break();
  SetPrimary(2);
  Settle();
  const std::string uncertain(kUncertain);
  EXPECT_EQ(peer->Take(), "$-1\r\n" + uncertain + "$-1\r\n" + uncertain + "$-1\r\n");
  EXPECT_EQ(nodes[1]->server->forwarding()->counters().uncertain, 2U);
}

// The client cannot unread the beginning of a reply.
TEST_F(ForwardingLossTest, ATornReplyEndsTheClient) {
  AskPrimary("SET k " + std::string(1000, 'v') + "\r\n");
  for (const size_t cut : {0, 1, 5, 6, 500, 1007}) {
    const SimPeerPtr peer = Connect(1);
    peer->Send("GET k\r\n");
    nodes[1]->network.Settle();
    Deliver(1000);
    const std::string reply = wires.back().far->Take();
    wires.back().near->Send(reply.substr(0, cut));
    nodes[1]->network.Settle();
    Break();
    Settle();
    nodes[1]->server->forwarding()->LinkIsUp();
    Settle();
    EXPECT_EQ(peer->closed, cut > 0) << cut;
    EXPECT_EQ(peer->Take(), cut > 0 ? reply.substr(0, cut) : reply);
  }
}

// The old primary says what it has executed. So nothing is uncertain, and nothing executed twice.
TEST_F(ForwardingLossTest, APrimaryThatStepsDownLeavesNothingUncertain) {
  const SimPeerPtr peer = Connect(1);
  peer->Send("INCR k\r\n");
  nodes[1]->network.Settle();
  Deliver(1000);  // the reply is on its way
  peer->Send("INCR k\r\nMULTI\r\n");
  nodes[1]->network.Settle();
  wires.back().far->Send(wires.back().near->Take());  // arrives too late
  SetPrimary(2);
  Settle();
  EXPECT_EQ(peer->Take(), ":1\r\n:1\r\n+OK\r\n");
  EXPECT_EQ(Ask(Connect(2), "GET k\r\n"), "$1\r\n1\r\n");
  EXPECT_EQ(Ask(peer, "INCR k\r\nEXEC\r\n"), "+QUEUED\r\n*1\r\n:2\r\n");
  EXPECT_EQ(nodes[1]->server->forwarding()->counters().uncertain, 0U);
}

TEST_F(ForwardingLossTest, AServerThatStopsLeavesNothingUncertain) {
  const SimPeerPtr peer = Connect(1);
  Ask(peer, "INCR k\r\n");
  nodes[0]->server->Stop();
  EXPECT_EQ(Ask(peer, "INCR k\r\n"), "");
  SetPrimary(2);
  Pass(ClientRoutes::kRetryMs);
  EXPECT_EQ(peer->Take(), ":1\r\n");
}

// The primary may die without a word, and its connections may stay open.
TEST_F(ForwardingLossTest, APrimaryThatIsSilentIsGivenUp) {
  const SimPeerPtr peer = Connect(1);
  peer->Send("GET k\r\nINCR k\r\n");
  nodes[1]->network.Settle();
  wires.clear();  // nothing is moved any more
  SetPrimary(2);
  Settle();
  EXPECT_EQ(peer->Take(), "");
  Pass(ClientRoutes::kFarewellMs + ClientRoutes::kRetryMs);
  EXPECT_EQ(peer->Take(), "$-1\r\n" + std::string(kUncertain));
  EXPECT_EQ(Ask(peer, "INCR k\r\n"), ":1\r\n");
}

// Another node may know of the new primary before the new primary does.
TEST_F(ForwardingLossTest, ANodeThatIsNotThePrimaryYetIsAskedAgain) {
  SetPrimary(-1);
  primary = 2;
  nodes[1]->server->PrimaryChanged(false);
  const SimPeerPtr peer = Connect(1);
  EXPECT_EQ(Ask(peer, "INCR k\r\n"), "");
  Pass(2 * ClientRoutes::kRetryMs);
  EXPECT_EQ(peer->Take(), "");
  nodes[2]->server->PrimaryChanged(true);
  Pass(2 * ClientRoutes::kRetryMs);
  EXPECT_EQ(peer->Take(), ":1\r\n");
}

TEST_F(ForwardingLossTest, RequestsWaitForAPrimary) {
  SetPrimary(-1);
  const SimPeerPtr peer = Connect(1);
  EXPECT_EQ(Ask(peer, "PING\r\nINCR k\r\nPING\r\n"), "+PONG\r\n");
  Pass(kPrimaryWaitMs / 2);
  EXPECT_EQ(peer->Take(), "");
  SetPrimary(2);
  Pass(ClientRoutes::kRetryMs);
  EXPECT_EQ(peer->Take(), ":1\r\n+PONG\r\n");
}

TEST_F(ForwardingLossTest, RequestsDoNotWaitForever) {
  SetPrimary(-1);
  const SimPeerPtr peer = Connect(1);
  Ask(peer, "INCR k\r\nPING\r\n");
  Pass(kPrimaryWaitMs - 100);
  EXPECT_EQ(peer->Take(), "");
  Pass(300);
  const std::string reply = peer->Take();
  EXPECT_EQ(reply.substr(0, 13), "-CLUSTERDOWN ");
  EXPECT_EQ(reply.substr(reply.find('\n') + 1), "+PONG\r\n");
  SetPrimary(2);
  EXPECT_EQ(Ask(peer, "GET k\r\n"), "$-1\r\n") << "it was not executed later";
}

// The pipeline is longer than a waiting connection reads ahead.
TEST_F(ForwardingLossTest, RequestsThatArriveTogetherWaitTogether) {
  constexpr int kTransactions = 200;
  SetPrimary(-1);
  const SimPeerPtr peer = Connect(1);
  std::string pipeline;
  for (int i = 0; i < kTransactions; ++i)
    pipeline += "MULTI\r\nSET k " + std::string(4000, 'v') + "\r\nEXEC\r\nPING\r\n";
  Ask(peer, pipeline);
  Pass(kPrimaryWaitMs + 300);
  const std::string errors = Ask(Connect(1), "INFO errorstats\r\n");
  EXPECT_TRUE(errors.contains("errorstat_CLUSTERDOWN:count=200\r\n")) << errors;
  EXPECT_TRUE(peer->Take().ends_with("not executed\r\n+PONG\r\n"));

  EXPECT_EQ(Ask(peer, "INCR n\r\n"), "") << "a later request has its own time";
  Pass(kPrimaryWaitMs - 100);
  SetPrimary(2);
  Pass(ClientRoutes::kRetryMs);
  EXPECT_EQ(peer->Take(), ":1\r\n");
}

TEST_F(ForwardingLossTest, AnErrorCountsAtTheNodeThatMakesIt) {
  const SimPeerPtr peer = Connect(1);
  EXPECT_TRUE(Ask(peer, "SET k text\r\nLPOP k\r\n").contains("-WRONGTYPE"));
  peer->Send("INCR n\r\n");
  nodes[1]->network.Settle();
  Break();
  Settle();
  EXPECT_EQ(peer->Take(), kUncertain);
  EXPECT_TRUE(Ask(peer, "INFO errorstats\r\n")
                  .contains("# Errorstats\r\nerrorstat_UNCERTAIN:count=1\r\n\r\n"));
  EXPECT_TRUE(AskPrimary("INFO errorstats\r\n").contains("errorstat_WRONGTYPE:count=1\r\n"));
}

// A node that never becomes the primary does not make requests wait forever either.
TEST_F(ForwardingLossTest, AWrongPrimaryDoesNotProlongTheWait) {
  SetPrimary(-1);
  primary = 2;
  const SimPeerPtr peer = Connect(1);
  Ask(peer, "INCR k\r\n");
  Pass(kPrimaryWaitMs + 300);
  EXPECT_EQ(peer->Take().substr(0, 13), "-CLUSTERDOWN ");
}

// Requests that were forwarded to another node are executed here, before the next ones.
TEST_F(ForwardingLossTest, ANodeThatBecomesThePrimaryExecutesWhatWaits) {
  SetPrimary(-1);
  const SimPeerPtr peer = Connect(1);
  Ask(peer, "INCR k\r\nINCR k\r\nPING\r\nINCR k\r\n");
  Ask(Connect(1), "PING\r\n");
  SetPrimary(1);
  Settle();
  EXPECT_EQ(peer->Take(), ":1\r\n:2\r\n+PONG\r\n:3\r\n");
  EXPECT_FALSE(nodes[1]->server->iteration().forwards());
  EXPECT_EQ(Ask(peer, "INCR k\r\n"), ":4\r\n");
  EXPECT_EQ(nodes[1]->server->forwarding()->counters().forwarded, 2U);
  SetPrimary(0);
  EXPECT_EQ(Ask(peer, "INCR k\r\n"), ":1\r\n");
}

TEST_F(ForwardingLossTest, ALostTransactionIsExecutedOnceOrUncertain) {
  const SimPeerPtr peer = Connect(1);
  Ask(peer, "MULTI\r\nINCR k\r\nINCR k\r\n");
  peer->Send("EXEC\r\n");
  nodes[1]->network.Settle();
  Deliver(30);
  EXPECT_FALSE(wires.back().far->Take().empty()) << "MULTI is answered";
  Break();
  SetPrimary(2);
  Settle();
  EXPECT_EQ(peer->Take(), kUncertain);

  // The old primary says that it has not executed it.
  Ask(peer, "MULTI\r\nINCR k\r\nINCR k\r\n");
  peer->Send("EXEC\r\n");
  nodes[1]->network.Settle();
  Deliver(30);
  SetPrimary(0);
  Settle();
  EXPECT_EQ(peer->Take(), "*2\r\n:1\r\n:2\r\n");
}

// Nobody knows whether a watched key has changed while the channel was lost.
TEST_F(ForwardingLossTest, LostWatchesFailTheNextTransaction) {
  const SimPeerPtr peer = Connect(1);
  for (const bool breaks : {true, false}) {
    Ask(peer, "WATCH k\r\n");
    if (breaks) Break();
    SetPrimary(breaks ? 0 : 2);
    Settle();
    EXPECT_EQ(Ask(peer, "MULTI\r\nSET k 1\r\nEXEC\r\n"), "+OK\r\n+QUEUED\r\n*-1\r\n");
    EXPECT_EQ(Ask(peer, "WATCH k\r\nMULTI\r\nDEL k\r\nEXEC\r\n"),
              "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n:0\r\n");
  }
}

TEST_F(ForwardingLossTest, WatchesOfThePrimaryEndWithItsRole) {
  const SimPeerPtr peer = Connect(0);
  Ask(peer, "WATCH k\r\nMULTI\r\nSET k 1\r\n");
  SetPrimary(2);
  EXPECT_EQ(Ask(peer, "EXEC\r\n"), "*-1\r\n");
  EXPECT_EQ(Ask(peer, "GET k\r\n"), "$-1\r\n");
}

// The state of the client is told to each primary anew.
TEST_F(ForwardingLossTest, TheNextPrimaryKnowsTheClient) {
  const SimPeerPtr peer = Connect(1);
  Ask(peer, "GET k\r\nSELECT 5\r\nGET k\r\nSELECT 6\r\nSET k 6\r\n");
  Break();
  SetPrimary(2);
  Settle();
  EXPECT_EQ(Ask(peer, "SET k 7\r\n"), "+OK\r\n");
  EXPECT_EQ(Ask(Connect(2), "SELECT 6\r\nGET k\r\n"), "+OK\r\n$1\r\n7\r\n");
}

// Another node may be the primary by then, and may have answered otherwise.
TEST_F(ForwardingLossTest, WithoutItsLeaseAPrimaryAnswersNothing) {
  bool has_lease = true;
  nodes[0]->server->iteration().replies().SetMayAnswer([&has_lease] { return has_lease; });
  const SimPeerPtr reads = Connect(0), executes = Connect(0), pings = Connect(0);
  EXPECT_EQ(Ask(reads, "GET k\r\n"), "$-1\r\n");
  has_lease = false;
  EXPECT_EQ(Ask(reads, "GET k\r\n"), "");
  EXPECT_EQ(Ask(executes, "MULTI\r\nGET k\r\nEXEC\r\n"), "");
  EXPECT_EQ(Ask(pings, "PING\r\n"), "+PONG\r\n");
  SetPrimary(1);
  Settle();
  EXPECT_TRUE(reads->closed);
  EXPECT_TRUE(executes->closed);
  EXPECT_FALSE(pings->closed);
}

TEST_F(ForwardingLossTest, APrimaryThatHandsItsRoleOverStillAnswers) {
  bool has_lease = false;
  nodes[0]->server->iteration().replies().SetMayAnswer([&has_lease] { return has_lease; });
  const SimPeerPtr peer = Connect(0);
  EXPECT_EQ(Ask(peer, "GET k\r\n"), "");
  has_lease = true;
  SetPrimary(1);
  Settle();
  EXPECT_EQ(peer->Take(), "$-1\r\n");
  EXPECT_FALSE(peer->closed);
}

// A client must not wait for longer because its channel has ended before this node knew why.
TEST_F(ForwardingLossTest, RequestsFollowTheRoleAtOnce) {
  Pass(ClientRoutes::kTakeOverMs);
  AskPrimary("CLIENT PAUSE 100000 ALL\r\n");
  const SimPeerPtr peer = Connect(1);
  EXPECT_EQ(Ask(peer, "GET k\r\n"), "");
  nodes[0]->server->PrimaryChanged(false);
  Settle();
  primary = 2;
  nodes[1]->server->PrimaryChanged(false);
  Settle();
  nodes[2]->server->PrimaryChanged(true);
  Pass(10);
  EXPECT_EQ(peer->Take(), "$-1\r\n");
}

TEST_F(ForwardingLossTest, ANodeWithoutAClusterSaysSo) {
  SetPrimary(-1);
  control.known.reset();
  const SimPeerPtr peer = Connect(1);
  peer->Send("GET k\r\n");
  Pass(ClientRoutes::kRetryMs);
  EXPECT_TRUE(peer->Take().starts_with("-CLUSTERDOWN This node belongs to no cluster yet"));
}

// The connection had no output when the role ended.
TEST_F(ForwardingLossTest, ASilentClientHearsTheNextPrimary) {
  bool has_lease = true;
  nodes[0]->server->iteration().replies().SetMayAnswer([&has_lease] { return has_lease; });
  const SimPeerPtr peer = Connect(0);
  EXPECT_EQ(Ask(peer, "CLIENT REPLY OFF\r\n"), "");
  has_lease = false;
  EXPECT_EQ(Ask(peer, "SET k 1\r\n"), "");
  SetPrimary(1);
  Settle();
  EXPECT_EQ(Ask(peer, "CLIENT REPLY ON\r\n"), "+OK\r\n");
  EXPECT_EQ(Ask(peer, "GET k\r\n"), "$-1\r\n");
  EXPECT_FALSE(peer->closed);
}

TEST_F(ForwardingLossTest, AWaitingCommandIsAnsweredByTheNextPrimary) {
  bool has_lease = true;
  nodes[0]->server->iteration().replies().SetMayAnswer([&has_lease] { return has_lease; });
  EXPECT_EQ(Ask(Connect(0), "CLIENT PAUSE 200 WRITE\r\n"), "+OK\r\n");
  const SimPeerPtr peer = Connect(0);
  has_lease = false;
  EXPECT_EQ(Ask(peer, "SET k 1\r\n"), "");
  SetPrimary(1);
  Pass(1000);
  EXPECT_EQ(peer->Take(), "+OK\r\n");
  EXPECT_FALSE(peer->closed);
}

// The primary loses its lease while it has replies for clients of another node.
TEST_F(ForwardingLossTest, ALostLeaseEndsNoClientsOfOtherNodes) {
  bool has_lease = false;
  nodes[0]->server->iteration().replies().SetMayAnswer([&has_lease] { return has_lease; });
  const SimPeerPtr writes = Connect(1), reads = Connect(1);
  EXPECT_EQ(Ask(writes, "INCR k\r\n"), "");
  EXPECT_EQ(Ask(reads, "GET k\r\n"), "");
  nodes[0]->server->PrimaryChanged(false);  // node 1 hears of no other primary
  Settle();
  nodes[0]->server->PrimaryChanged(true);
  has_lease = true;
  Pass(1000);
  EXPECT_EQ(writes->Take(), kUncertain);
  EXPECT_FALSE(writes->closed);
  EXPECT_EQ(reads->Take(), "$1\r\n1\r\n");
  EXPECT_FALSE(reads->closed);
}

}  // namespace
}  // namespace cloakroom
