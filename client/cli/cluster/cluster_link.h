#pragma once

#include <string>
#include <vector>

#include "client/cli/cluster/cluster_report.h"
#include "client/link.h"

namespace cloakroom {

/// Returns the endpoint of `node`, with the credentials and TLS options from `known`.
[[nodiscard]] Endpoint EndpointOf(const ClusterReport::Node& node, Endpoint known);
/// Returns a reply's text, converting an error reply to an Error.
[[nodiscard]] Result<std::string> TextOf(Result<ReplyPtr> answered);
/// Sends a command and returns the text of its reply.
[[nodiscard]] Result<std::string> AskNode(Link& link, const std::vector<std::string>& args);
/// Fetches and parses the node's CLUSTER STATUS.
[[nodiscard]] Result<ClusterReport> AskReport(Link& link);

}  // namespace cloakroom
