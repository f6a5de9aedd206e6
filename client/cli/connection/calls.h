#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "client/link.h"
#include "store/base/result.h"

namespace cloakroom {

/// Returns the text of a string, status or error reply. Empty for other replies.
[[nodiscard]] inline std::string_view TextIn(const redisReply& reply) {
  return reply.str == nullptr ? "" : std::string_view(reply.str, reply.len);
}
/// Returns the elements of an array reply. Empty for other replies.
[[nodiscard]] inline std::span<const redisReply* const> PartsOf(const redisReply& reply) {
  return {reply.element, reply.elements};
}

/// Returns a reply's text, converting an error reply to an Error.
[[nodiscard]] Result<std::string> TextOf(Result<ReplyPtr> answered);
/// Sends a command and returns the text of its reply.
[[nodiscard]] Result<std::string> AskNode(Link& link, const std::vector<std::string>& args);

/// Returns the endpoint of a node that the server at `known` has named, with the same account and
/// TLS options. Its certificate may have its own name, or the one that the operator gave.
[[nodiscard]] Endpoint DiscoveredEndpoint(Endpoint known, const std::string& host, int port);
/// Whether a server is running, but its certificate was refused for its name.
[[nodiscard]] bool IsWrongName(const Error& error);

/// Connects and authenticates for Link::Pipeline, always with database 0 and a timeout.
///   errors  see Link::Open; kInvalid if the peer does not speak RESP
[[nodiscard]] Result<Link> OpenForPipelining(Endpoint endpoint);

}  // namespace cloakroom
