#include "client/cli/cluster/cluster_link.h"

namespace cloakroom {

// TLS connections use cluster-client-port, which has TLS even if the node's main port does not.
Endpoint EndpointOf(const ClusterReport::Node& node, const Endpoint& known) {
  return DiscoveredEndpoint(known, node.host,
                            known.tls && node.client_port != 0 ? node.client_port : node.port);
}

Result<ClusterReport> AskReport(Link& link) {
  TRY(const std::string text, AskNode(link, {"CLUSTER", "STATUS"}));
  return ReadClusterReport(text);
}

Result<ClusterReport> ReportOf(const Endpoint& node) {
  TRY(Link link, Link::Open(node));
  return AskReport(link);
}

}  // namespace cloakroom
