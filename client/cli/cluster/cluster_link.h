#pragma once

#include <string>
#include <vector>

#include "client/cli/cluster/cluster_report.h"
#include "client/link.h"

namespace cloakroom {

/// How to reach another `node` of the cluster, with the login and the TLS of `known`.
[[nodiscard]] Endpoint EndpointOf(const ClusterReport::Node& node, Endpoint known);
/// The text of a reply. An error reply is an error.
[[nodiscard]] Result<std::string> TextOf(Result<ReplyPtr> answered);
/// Sends a command to a node of a cluster, and returns the text of its reply.
[[nodiscard]] Result<std::string> AskNode(Link& link, const std::vector<std::string>& words);
/// What the node tells of its cluster.
[[nodiscard]] Result<ClusterReport> AskReport(Link& link);

}  // namespace cloakroom
