#pragma once

#include <sys/socket.h>

#include <chrono>
#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "client/link.h"
#include "store/base/result_type.h"

namespace cloakroom {

/// One resolved socket address of an endpoint.
struct DialTarget {
  std::string host;     // the name that resolved to this address
  std::string address;  // the bytes of a sockaddr
  int family = AF_UNSPEC;
};

/// Resolves all nodes of `endpoint`, listing each node's IPv4 addresses first. Blocks.
///   errors  kUnavailable  no node could be resolved
[[nodiscard]] Result<std::vector<DialTarget>> ResolveTargets(const Endpoint& endpoint);

struct Dialed {
  int fd;        // a blocking socket, which the caller owns
  size_t index;  // the target that accepted
};

/// Connects to the first target that accepts. Tries the next target as soon as one refuses, or
/// in parallel if one does not respond within 250 ms.
///   timeout  measured from the start of the last attempt; 0: no limit
///   errors   kUnavailable  with the system's message for the first failure
[[nodiscard]] Result<Dialed> DialAny(std::span<const DialTarget> targets,
                                     std::chrono::milliseconds timeout);

}  // namespace cloakroom
