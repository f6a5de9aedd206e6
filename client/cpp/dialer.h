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

/// One socket address of an endpoint.
struct DialTarget {
  std::string host;     // the name that has led to it
  std::string address;  // the bytes of a sockaddr
  int family = AF_UNSPEC;
};

/// All addresses of all nodes of `endpoint`, for each node with IPv4 first. Blocks.
///   errors  kUnavailable  no node has an address
[[nodiscard]] Result<std::vector<DialTarget>> ResolveTargets(const Endpoint& endpoint);

struct Dialed {
  int fd;        // a blocking socket, which the caller owns
  size_t index;  // of its target
};

/// Connects to the first target that accepts. The next one is tried as soon as one refuses, or
/// beside it if it stays silent for 250 ms.
///   timeout  counts from the last attempt's start; 0: no limit
///   errors   kUnavailable  with the system's message for the first failure
[[nodiscard]] Result<Dialed> DialAny(std::span<const DialTarget> targets,
                                     std::chrono::milliseconds timeout);

}  // namespace cloakroom
