#include "client/cli/cluster/cluster_link.h"

#include <utility>

namespace cloakroom {

// TLS connections use cluster-client-port, which has TLS even if the node's main port does not.
Endpoint EndpointOf(const ClusterReport::Node& node, Endpoint known) {
  known.host = node.host;
  known.port = known.tls && node.client_port != 0 ? node.client_port : node.port;
  known.socket.clear();
  return known;
}

Result<std::string> TextOf(Result<ReplyPtr> answered) {
  TRY(const ReplyPtr reply, std::move(answered));
  std::string text(reply->str == nullptr ? "" : reply->str, reply->len);
  if (reply->type == REDIS_REPLY_ERROR) return Fail(Code::kVerbatim, "{}", text);
  return text;
}

Result<std::string> AskNode(Link& link, const std::vector<std::string>& args) {
  return TextOf(link.Call(args));
}

Result<ClusterReport> AskReport(Link& link) {
  TRY(const std::string text, AskNode(link, {"CLUSTER", "STATUS"}));
  return ReadClusterReport(text);
}

}  // namespace cloakroom
