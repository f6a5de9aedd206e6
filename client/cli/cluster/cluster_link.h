#pragma once

#include "client/cli/cluster/cluster_report.h"
#include "client/cli/connection/calls.h"

namespace cloakroom {

/// Returns the DiscoveredEndpoint of `node`.
[[nodiscard]] Endpoint EndpointOf(const ClusterReport::Node& node, const Endpoint& known);
/// Fetches and parses the node's CLUSTER STATUS.
[[nodiscard]] Result<ClusterReport> AskReport(Link& link);
/// Connects to `node` only to fetch its CLUSTER STATUS.
[[nodiscard]] Result<ClusterReport> ReportOf(const Endpoint& node);

}  // namespace cloakroom
