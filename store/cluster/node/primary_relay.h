#pragma once

#include <list>
#include <memory>

#include "store/cluster/links/node_links.h"
#include "store/cluster/links/stream_relay.h"
#include "store/cluster/topology/topology.h"
#include "store/env/network.h"

namespace cloakroom {

/// Helps nodes that cannot reach a primary directly: hands their connections on to it.
class PrimaryRelay {
 public:
  explicit PrimaryRelay(NodeLinks& links) : links_(links) {}

  /// Hands a connection that another node has made for LinkUse::kForPrimary on to `primary`. The
  /// other node ends it when there is another primary.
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
