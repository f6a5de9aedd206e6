#pragma once

#include "client/cli/cluster/cluster_report.h"
#include "client/cli/connection/calls.h"

namespace cloakroom {

/// Returns the endpoint of `node`, with the credentials and TLS options from `known`.
[[nodiscard]] Endpoint EndpointOf(const ClusterReport::Node& node, Endpoint known);
/// Fetches and parses the node's CLUSTER STATUS.
[[nodiscard]] Result<ClusterReport> AskReport(Link& link);
/// Connects to `node` only to fetch its CLUSTER STATUS.
[[nodiscard]] Result<ClusterReport> ReportOf(const Endpoint& node);

}  // namespace cloakroom
