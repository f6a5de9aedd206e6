#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/command/server_control.h"
#include "redis_compat/connections/clients.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/forwarding/forwarding.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/server/server.h"
#include "redis_compat/server/server_setup.h"
#include "tests/support/fake_cluster_control.h"
#include "tests/support/fake_process.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_network.h"

namespace cloakroom {

/// A few servers that forward requests to the one that the test calls the primary. Nothing is
/// replicated, so the data shows which node has executed a command. The test moves the bytes
/// between the nodes.
class ClusterTest : public testing::Test {
 protected:
  struct Node {
    Node(ManualClock& clock, uint64_t seed)
        : random(seed), network(clock), shard(clock, random, {}) {
      RegisterAllModules(registry);
      server = Server::Make(ServerEnv{clock, random, network, network, process},
                            ServerSetup{Config(), "", "/bin/server", "/srv"}, registry, shard);
    }
    SeededRandom random;
    SimNetwork network;
    FakeProcess process;
    Registry registry;
    Shard shard;
    std::unique_ptr<Server> server;
  };

  /// A channel: the ends of two simulated connections, between which the test moves bytes.
  struct Wire {
    SimPeerPtr near;  // to the node that forwards
    SimPeerPtr far;   // to the primary
  };

  /// Node 0 is the primary.
  ClusterTest() {
    control.known.emplace();
    for (uint64_t i = 0; i < 3; ++i) {
      nodes.push_back(std::make_unique<Node>(clock, i + 1));
      Node& node = *nodes.back();
      node.server->JoinCluster(control, [this, &node](ShardId, std::string_view greeting) {
        return Open(node, greeting);
      });
      EXPECT_TRUE(node.server->Start().has_value());
    }
    SetPrimary(0);
  }

  /// Tells all nodes who is the primary. -1: there is none.
  void SetPrimary(int number) {
    primary = number;
    for (size_t i = 0; i < nodes.size(); ++i)
      nodes[i]->server->PrimaryChanged(static_cast<int>(i) == number);
  }

  SimPeerPtr Connect(size_t node) { return nodes[node]->network.Connect(6379); }

  /// Moves what the nodes have written to each other. Returns whether there was anything.
  bool Move() {
    bool moved = false;
    for (size_t i = 0; i < wires.size(); ++i) {
      moved |= MoveFrom(*wires[i].near, *wires[i].far);
      moved |= MoveFrom(*wires[i].far, *wires[i].near);
    }
    return moved;
  }
  static bool MoveFrom(SimPeer& from, SimPeer& to) {
    const std::string bytes = from.Take();
    to.Send(bytes);
    const bool ends = from.closed && !to.ended;
    if (ends) to.End();
    return ends || !bytes.empty();
  }

  void PollAll() {
    for (const std::unique_ptr<Node>& node : nodes) node->network.Settle();
  }
  /// Lets all nodes work until nothing more happens.
  void Settle() {
    do PollAll();
    while (Move());
  }
  void Pass(TimeMs span_ms) {
    for (; span_ms > 0; span_ms -= 10) {
      clock.Advance(10);
      Settle();
    }
  }

  std::string Ask(const SimPeerPtr& peer, std::string_view bytes) {
    peer->Send(bytes);
    Settle();
    return peer->Take();
  }

  /// Breaks the newest channel. Bytes on the way are lost.
  void Break() {
    wires.back().near->Break();
    wires.back().far->Break();
  }

  ManualClock clock;
  FakeClusterControl control;
  std::vector<std::unique_ptr<Node>> nodes;
  std::vector<Wire> wires;
  int primary = -1;
  bool linked = true;  // whether channels can be opened

 private:
  StreamPtr Open(Node& from, std::string_view greeting) {
    if (!linked || primary < 0) return nullptr;
    Node& to = *nodes[static_cast<size_t>(primary)];
    Wire wire;
    StreamPtr near = MakeStream(from.network, wire.near);
    StreamPtr far = MakeStream(to.network, wire.far);
    wires.push_back(std::move(wire));
    to.server->AcceptForwarded(std::move(far), greeting);
    return near;
  }

  static StreamPtr MakeStream(SimNetwork& network, SimPeerPtr& peer) {
    StreamPtr stream;
    const ConnectingPtr connecting =
        network.Connect(PeerAddress{"10.0.0.9", 1}, [&stream](Result<StreamPtr> made) {
          if (made) stream = std::move(*made);
        });
    peer = network.LetConnect();
    return stream;
  }
};

}  // namespace cloakroom
