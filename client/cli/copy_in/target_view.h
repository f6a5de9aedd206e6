#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"

namespace cloakroom::copy_in {

/// The parts of the target's CLUSTER STATUS that `copy-in` needs.
struct TargetView {
  struct Node {
    std::string id;
    std::string host;
    int port = 0;
  };

  std::string cluster;  // the cluster id; empty if the node is not in a cluster
  std::string self;     // the id of the reporting node
  std::vector<Node> nodes;
  bool is_of_replica = false;  // the reporting node is a replica
  size_t shards = 0;
  size_t replicated_shards = 0;  // shards with an in-sync replica
};

/// Parses a CLUSTER STATUS reply.
using ReadTargetView = Result<TargetView> (*)(std::string_view status);

}  // namespace cloakroom::copy_in
