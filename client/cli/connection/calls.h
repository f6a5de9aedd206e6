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

/// The oldest version of a server that the tool works with.
inline constexpr const char* kOldestServerVersion = "0.7.0";
/// Appends the sentence that asks for kOldestServerVersion to an error message.
[[nodiscard]] std::string WithNeededVersion(std::string_view message);
/// Whether an error reply says that a node does not know the command or one of its options.
[[nodiscard]] bool IsUnknownToNode(std::string_view error);
/// Converts the error reply to one of the tool's own commands to a kVerbatim error. If the command
/// IsUnknownToNode, the message also names the version that the tool needs.
[[nodiscard]] tl::unexpected<Error> ErrorOfReply(std::string_view reply);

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
