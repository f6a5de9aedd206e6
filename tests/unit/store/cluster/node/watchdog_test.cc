#include "store/cluster/node/watchdog.h"

#include <gtest/gtest.h>

#include <string_view>
#include <vector>

#include "store/cluster/failover/shard_message.h"
#include "store/cluster/links/node_links.h"
#include "tests/support/sim_side_loop.h"

namespace cloakroom {
namespace {

/// Node 1 is a primary with a watchdog, and node 2 is a voter.
class WatchdogTest : public testing::Test {
 protected:
  void Start() {
    network.all_loopback = true;
    ASSERT_TRUE(links.Start());
    Topology topology;
    topology.nodes = {{.id = 2, .host = "127.0.0.2", .link_port = links.port()}};
    topology.voters = {2};
    topology.shards = {{.id = 0, .epoch = 5, .primary = 1, .run = 101, .replicas = {{.node = 1}}}};
    watchdog.Configure(topology, {.node = 1, .run = 1, .cluster = 1}, 101);
    Pass(100);
  }
  void Pass(TimeMs span_ms) {
    for (; span_ms > 0; --span_ms) {
      network.Advance(1);
      primary.Poll();
      side.Poll();
      voter.Poll();
    }
  }
  void Stall(TimeMs span_ms) {
    primary.stopped = true;
    Pass(span_ms);
    primary.stopped = false;
    Pass(200);
  }
  static ListenAddress Loopback() {
    ListenAddress address;
    address.host = "127.0.0.2";
    return address;
  }

  SimCluster network{1, 2, 1 << 16};
  SimCluster::Machine& primary = network.machine(0);
  SimCluster::Machine& voter = network.machine(1);
  SimSideLoop side{primary};
  Watchdog watchdog{primary.clock, primary, side};
  SeededRandom random{1};
  TlsLayer tls{voter};
  std::vector<ShardMessage> received;
  NodeLinks links{{voter.clock, voter, voter, tls, random},
                  {.node = 2, .listen = {Loopback()}},
                  {.received = [this](const PeerAddress& /*from*/, std::string_view bytes) {
                    const NodeMessage message = DecodeNodeMessage(bytes).value();
                    received.push_back(DecodeShardPayload(message.kind, message.payload).value());
                  }}};
};

TEST_F(WatchdogTest, WatchdogSendsNothingWhileTheEventLoopRuns) {
  Start();
  const uint64_t traffic = network.hash();
  Pass(5000);
  EXPECT_EQ(network.hash(), traffic);
}

// A node must remember the request that stalled it, because even the requests of its own clients
// may reach it through a forwarding channel.
TEST_F(WatchdogTest, WatchdogTemporarilyRemembersTheRequestThatCausedAStall) {
  Start();
  watchdog.SetRunningRequest("KEYS *\r\n");
  Stall(1000);
  ASSERT_FALSE(received.empty());
  EXPECT_EQ(received.back().kind, NodeMessageKind::kBusy);
  EXPECT_TRUE(watchdog.IsSuspect("KEYS *\r\n"));
  EXPECT_FALSE(watchdog.IsSuspect("GET k\r\n"));
  Pass(8000);
  EXPECT_FALSE(watchdog.IsSuspect("KEYS *\r\n"));
}

}  // namespace
}  // namespace cloakroom
