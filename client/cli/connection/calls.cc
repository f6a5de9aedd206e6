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
