#pragma once

#include <string>

#include "client/link.h"
#include "store/base/result.h"

namespace cloakroom {

struct PromoteOptions {
  bool old_region_stopped = false;
  bool rehearses = false;  // the old region may keep running, and is not superseded
  bool rejects = false;    // `endpoint` belongs to the old cluster, which is to serve again
};

/// Turns the standby at `endpoint` and its peers into a cluster, and returns what may be lost.
///   errors  kUnavailable  an old primary answers, or no option is set. In that case
///                         it first prints what a promotion may lose
///           those of CLUSTER PROMOTE
[[nodiscard]] Result<std::string> PromoteStandbys(const Endpoint& endpoint,
                                                  const PromoteOptions& options);

}  // namespace cloakroom
