#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/env/network.h"

namespace cloakroom {

/// One node's view of a Redis Cluster.
struct RedisNodes {
  struct Node {
    std::string id;
    PeerAddress address;
    std::string hostname;  // empty if the node announces no hostname
    /// Whether the node owns slots or may get some. A failed primary without slots does not count.
    bool is_primary = false;
  };
  std::vector<Node> nodes;
  std::vector<uint32_t> owners;  // for each slot, an index of `nodes`
};

/// Parses the reply to CLUSTER NODES. `asked_host` stands in for an address that a node does not
/// know yet.
///   errors  kInvalid      a line is malformed
///           kUnavailable  a slot has no owner
[[nodiscard]] Result<RedisNodes> ParseRedisNodes(std::string_view text,
                                                 std::string_view asked_host);

/// Parses "host:port" as Redis Cluster writes it: an IPv6 address has no brackets, and an empty
/// host means `asked_host`.
///   errors  kInvalid  there is no port
[[nodiscard]] Result<PeerAddress> ParseNodeAddress(std::string_view text,
                                                   std::string_view asked_host);

}  // namespace cloakroom
