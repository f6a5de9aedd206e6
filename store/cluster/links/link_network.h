#pragma once

#include <functional>
#include <utility>

#include "store/cluster/links/node_links.h"
#include "store/env/network.h"

namespace cloakroom {

/// Adapts NodeLinks to the Network interface, for the replication code. Listen always fails,
/// because NodeLinks accepts the incoming replicas itself.
class LinkNetwork final : public Network {
 public:
  explicit LinkNetwork(NodeLinks& links) : links_(links) {}

  [[nodiscard]] Result<ListenerPtr> Listen(
      const ListenAddress& /*address*/,
      std::function<void(StreamPtr stream)> /*accepted*/) override {
    return Fail(Code::kUnavailable, "connections between nodes are accepted at the cluster port");
  }
  [[nodiscard]] ConnectingPtr Connect(const PeerAddress& peer,
                                      std::function<void(Result<StreamPtr>)> done) override {
    return links_.Open(peer, kNoNode, LinkUse::kReplication, std::move(done));
  }

 private:
  NodeLinks& links_;
};

}  // namespace cloakroom
