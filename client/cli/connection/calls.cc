#include "client/cli/connection/calls.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace cloakroom {

std::string WithNeededVersion(std::string_view message) {
  return fmt::format("{}. This needs Cloakroom {} or later on all nodes",
                     message.substr(0, message.find_last_not_of(" .") + 1), kOldestServerVersion);
}

bool IsUnknownToNode(std::string_view error) {
  // A PARTIAL quotes the error of the shard that has failed.
  if (error.starts_with("PARTIAL "))
    error.remove_prefix(std::min(error.find("ERR "), error.size()));
  return error.starts_with("ERR unknown command") || error.starts_with("ERR unknown subcommand") ||
         error.starts_with("ERR unknown option") ||
         error.starts_with("ERR wrong number of arguments");
}

tl::unexpected<Error> ErrorOfReply(std::string_view reply) {
  return Fail(Code::kVerbatim, "{}",
              IsUnknownToNode(reply) ? WithNeededVersion(reply) : std::string(reply));
}

Result<std::string> TextOf(Result<ReplyPtr> answered) {
  TRY(const ReplyPtr reply, std::move(answered));
  if (reply->type == REDIS_REPLY_ERROR) return ErrorOfReply(TextIn(*reply));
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
