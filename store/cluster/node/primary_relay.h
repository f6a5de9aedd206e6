#pragma once

#include <list>
#include <memory>

#include "store/cluster/links/node_links.h"
#include "store/cluster/links/stream_relay.h"
#include "store/cluster/topology/topology.h"
#include "store/env/network.h"

namespace cloakroom {

/// Relays connections to a primary for nodes that cannot reach it directly.
class PrimaryRelay {
 public:
  explicit PrimaryRelay(NodeLinks& links) : links_(links) {}

  /// Relays an incoming LinkUse::kForPrimary connection to `primary`, which must be another node.
  /// The client node closes the connection when the primary changes.
  void Accept(StreamPtr stream, const TopologyNode& primary);

 private:
  struct Way {
    std::unique_ptr<StreamRelay> relay;
    ConnectingPtr connecting;
  };

  NodeLinks& links_;
  std::list<Way> ways_;
};

}  // namespace cloakroom
