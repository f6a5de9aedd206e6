#include "client/cli/table/requests.h"

#include "redis_compat/resp/command_text.h"
#include "redis_compat/resp/reply_reader.h"

namespace cloakroom::tables {

std::string Request(const ArgList& args) {
  size_t size = 8;
  for (const std::string_view arg : args) size += arg.size() + 8;
  std::string request;
  request.reserve(size);
  AppendCommand(request, args);
  return request;
}

ArgList ArgsOf(std::string_view request) { return ScalarsOf(request); }

std::string_view TextIn(const redisReply& reply) {
  return reply.str == nullptr ? "" : std::string_view(reply.str, reply.len);
}

std::span<const redisReply* const> PartsOf(const redisReply& reply) {
  return {reply.element, reply.elements};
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

}  // namespace cloakroom::tables
