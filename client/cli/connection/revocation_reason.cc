#include "client/cli/connection/revocation_reason.h"

namespace cloakroom {

Result<ReplyTree> RevocationReason::Ask(Conversation& server, const Conversation::ArgList& args) {
  if (text.empty() || is_dropped) return server.Ask(args);
  Conversation::ArgList explained = args;
  explained.insert(explained.end(), {"REASON", text});
  Result<ReplyTree> reply = server.Ask(explained);
  is_dropped = !reply && reply.error().message.find("unknown option 'REASON'") != std::string::npos;
  return is_dropped ? server.Ask(args) : reply;
}

}  // namespace cloakroom
