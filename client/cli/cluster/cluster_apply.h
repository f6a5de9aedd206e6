#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "client/cli/cluster/cluster_moves.h"
#include "client/link.h"

namespace cloakroom {

/// A cluster as an orchestrator wants it. It has as many shards as there are nodes for.
struct WantedCluster {
  std::vector<std::string> nodes;  // HOST or HOST:PORT; they find each other by cluster-join
  size_t replicas = 1;
  ClusterRules rules;       // without `replicas` and `shards`
  bool if_running = false;  // for ShrinkCluster: succeed if all nodes are down or in no cluster
};

/// Makes the nodes the `wanted` cluster, and waits until they are, however long that takes. It
/// founds one only if every node answers that it belongs to none. A node that was removed is shut
/// down, so that its supervisor starts it and it joins again. A node whose address another one has
/// taken is forgotten. While the cluster has further nodes, the numbers of shards and replicas
/// stay.
///   known   the login, the TLS, and the port of nodes that name none
///   errors  kInvalid  an address is wrong, or there are too few nodes for a shard
///           kWrongPass  the nodes refuse the login
///           what the cluster keeps refusing
[[nodiscard]] Result<std::string> ApplyCluster(const Endpoint& known, const WantedCluster& wanted);

/// Removes all nodes but the `wanted` ones, after these have taken all data. Then the others can be
/// stopped. If the data does not fit, or a wanted node is missing, nothing changes.
///   errors  those of ApplyCluster, and a wanted node that stays away
[[nodiscard]] Result<std::string> ShrinkCluster(const Endpoint& known, const WantedCluster& wanted);

}  // namespace cloakroom
