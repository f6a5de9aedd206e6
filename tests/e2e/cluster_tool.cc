// Two nodes of a cluster, as the first of them sees it, for tests/e2e/cluster/cluster_test.py:
//
//   cluster_tool PORT LINK_PORT PORT LINK_PORT
//
// Each line of the input has a version of RESP and a command: "3 CLUSTER SLOTS". For each, the size
// of the reply is printed in a line, and then the reply.

#include <cstdlib>
#include <iostream>
#include <sstream>
#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "tests/support/fake_cluster_control.h"
#include "tests/support/harness.h"

namespace cloakroom {
namespace {

Topology TwoNodes(const std::vector<int>& ports) {
  Topology topology;
  topology.cluster = topology.version = topology.list = 1;
  TopologyShard& shard = topology.shards.emplace_back();
  shard.id = 0;
  shard.primary = 1;
  shard.run = 1;
  for (const NodeId id : {NodeId{1}, NodeId{2}}) {
    TopologyNode& node = topology.nodes.emplace_back();
    node.id = id;
    node.host = "127.0.0.1";
    node.port = static_cast<uint16_t>(ports[2 * id - 2]);
    node.cluster_client_port = static_cast<uint16_t>(node.port + 1000);
    node.link_port = static_cast<uint16_t>(ports[2 * id - 1]);
    ShardReplica& copy = shard.replicas.emplace_back();
    copy.node = id;
    copy.in_sync = true;
    topology.voters.push_back(id);
  }
  topology.voters_before = topology.voters;
  topology.slots = {{.first = 0, .last = 16383, .shard = 0}};
  return topology;
}

int Main(const std::vector<int>& ports) {
  FakeClusterControl cluster;
  cluster.id = 1;
  cluster.known = TwoNodes(ports);
  cluster.heard[2] = {.since_contact_ms = 10, .newest = 1};
  for (const bool incoming : {false, true})
    cluster.links.push_back({.node = 2, .incoming = incoming, .created_ms = 1, .queued_bytes = 0});
  Harness harness({RegisterCluster});
  harness.server.control.cluster = &cluster;
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream rest(line);
    int protocol = 0;
    rest >> protocol;
    harness.UseProtocol(protocol);
    std::vector<std::string> words;
    for (std::string word; rest >> word;) words.push_back(word);
    const std::string reply = harness.Run(words);
    std::cout << reply.size() << '\n' << reply;
  }
  return 0;
}

}  // namespace
}  // namespace cloakroom

int main(int argc, char** argv) {
  std::vector<int> ports;
  for (int i = 1; i < argc; ++i) ports.push_back(std::atoi(argv[i]));
  return ports.size() == 4 ? cloakroom::Main(ports) : 2;
}
