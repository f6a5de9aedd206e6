#pragma once

#include <string_view>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/forwarding/forwarding.h"
#include "redis_compat/server/server_parts.h"
#include "store/env/network.h"

namespace cloakroom {

/// Passes the events of a cluster node to the server's components: changes of primaries and of the
/// topology, and the clients and replicas that other nodes connect.
class ClusterHooks {
 public:
  explicit ClusterHooks(ServerParts& parts) : parts_(parts) {}
  ClusterHooks(const ClusterHooks&) = delete;
  ClusterHooks& operator=(const ClusterHooks&) = delete;

  /// Joins the cluster of `parts.cluster`, which must not be nullptr, and subscribes to its events.
  void Attach();

  // See the functions of Server with the same names.
  void JoinCluster(ClusterControl& cluster, Forwarding::Open open);
  void PrimaryChanged(bool is_here);
  void AcceptForwarded(StreamPtr stream, std::string_view greeting);

 private:
  void TopologyChanged();

  ServerParts& parts_;
};

}  // namespace cloakroom
