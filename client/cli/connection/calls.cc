#include "client/cli/connection/calls.h"

#include <utility>

namespace cloakroom {

Result<std::string> TextOf(Result<ReplyPtr> answered) {
  TRY(const ReplyPtr reply, std::move(answered));
  if (reply->type == REDIS_REPLY_ERROR) return Fail(Code::kVerbatim, "{}", TextIn(*reply));
  return std::string(TextIn(*reply));
}

Result<std::string> AskNode(Link& link, const std::vector<std::string>& args) {
  return TextOf(link.Call(args));
}

Endpoint DiscoveredEndpoint(Endpoint known, const std::string& host, int port) {
  // `known` may be discovered too. Its own name must not pass for the next node.
  if (known.tls && !known.tls->server_name.empty())
    known.tls->other_name = host;
  else if (known.tls && known.tls->other_name.empty())
    known.tls->other_name = known.host;
  known.host = host;
  known.port = port;
  known.socket.clear();
  return known;
}

bool IsWrongName(const Error& error) {
  return error.message.find("refused: hostname mismatch") != std::string::npos ||
         error.message.find("refused: IP address mismatch") != std::string::npos;
}

Result<Link> OpenForPipelining(Endpoint endpoint) {
  if (endpoint.timeout.count() == 0) endpoint.timeout = std::chrono::minutes(1);
  TRY(Link link, Link::Connect(endpoint));
  // Always exchange one command first. This consumes the TLS post-handshake messages, which
  // Pipeline would mistake for a pending reply.
  std::vector<std::string> greeting = {"PING"};
  if (!endpoint.password.empty()) greeting = {"AUTH", endpoint.password};
  if (!endpoint.user.empty()) greeting = {"AUTH", endpoint.user, endpoint.password};
  const Result<ReplyPtr> reply = link.Call(greeting);
  if (!reply)
    return Fail(link.has_protocol_error() ? Code::kInvalid : Code::kUnavailable, "{}",
                reply.error().message);
  const std::string_view text = TextIn(**reply);
  if ((*reply)->type == REDIS_REPLY_ERROR && !text.starts_with("NOPERM") &&
      !text.starts_with("LOADING"))
    return Fail(Code::kVerbatim, "{}: {}", endpoint.Address(), text);
  return link;
}

}  // namespace cloakroom
