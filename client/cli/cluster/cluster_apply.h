#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "client/cli/cluster/cluster_moves.h"
#include "client/link.h"

namespace cloakroom {

/// The cluster layout that an orchestrator requests. The shard count follows from the node count.
struct WantedCluster {
  std::vector<std::string> nodes;  // HOST or HOST:PORT; nodes meet through cluster-join
  size_t replicas = 1;
  ClusterRules rules;       // excluding `replicas` and `shards`
  bool if_running = false;  // for ShrinkCluster: succeed if all nodes are down or in no cluster
};

/// Reconciles the cluster with `wanted`, and waits without a timeout until it matches. Creates
/// a cluster only if every node reports that it belongs to none. Shuts down a removed node, so
/// that its supervisor restarts it and it rejoins. Forgets a node whose address was reused.
/// Leaves the shard and replica counts unchanged while the cluster has extra nodes.
///   known   supplies the credentials, the TLS options and the default port
///   errors  kInvalid    an address is invalid, or there are too few nodes for a shard
///           kWrongPass  the nodes rejected the credentials
///           any error that the cluster returns persistently
[[nodiscard]] Result<std::string> ApplyCluster(const Endpoint& known, const WantedCluster& wanted);

/// Moves all data to the `wanted` nodes and removes the other nodes, which can then be stopped.
/// Changes nothing if the data does not fit or a wanted node is missing.
///   errors  see ApplyCluster; also fails if a wanted node stays unreachable
[[nodiscard]] Result<std::string> ShrinkCluster(const Endpoint& known, const WantedCluster& wanted);

}  // namespace cloakroom
