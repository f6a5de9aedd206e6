#pragma once

#include <string>
#include <vector>

#include "client/cli/shell/conversation.h"

namespace cloakroom {

struct SessionsRequest {
  std::string ns;
  std::string user;
  std::vector<std::string> handles;  // those to revoke; none: all
  bool json = false;
};

/// The work of `cloakroom-cli sessions`. Each returns the text to print.
///   errors  those of Conversation::Ask; PARTIAL is one
///           kNotFound  no session of the user has one of the handles
[[nodiscard]] Result<std::string> ShowLiveSessions(Conversation& server,
                                                   const SessionsRequest& request);
[[nodiscard]] Result<std::string> ShowEndedSessions(Conversation& server,
                                                    const SessionsRequest& request);
[[nodiscard]] Result<std::string> RevokeAndShowSessions(Conversation& server,
                                                        const SessionsRequest& request);

}  // namespace cloakroom
