#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/base/result.h"

namespace cloakroom::copy_in {

/// What the copy needs to know of the cluster that is its target.
struct TargetView {
  std::string cluster;                                 // empty: the node belongs to none
  std::vector<std::pair<std::string, int>> addresses;  // the host and the port of each node
  bool is_of_replica = false;                          // whether a replica has answered
  size_t shards = 0;
  size_t replicated_shards = 0;  // that have a replica in step
};

/// Reads the reply of CLUSTER STATUS.
using ReadTargetView = Result<TargetView> (*)(std::string_view status);

}  // namespace cloakroom::copy_in
