#pragma once

#include <string>
#include <vector>

#include "client/cli/shell/conversation.h"

namespace cloakroom {

struct SessionsRequest {
  std::string ns;
  std::string user;
  std::vector<std::string> handles;  // the sessions to revoke; empty: all
  bool json = false;
};

/// The subcommands of `cloakroom-cli sessions`. Each returns the text to print.
///   errors  see Conversation::Ask; a PARTIAL reply is an error
///           kNotFound  a handle matches none of the user's sessions
[[nodiscard]] Result<std::string> ShowLiveSessions(Conversation& server,
                                                   const SessionsRequest& request);
[[nodiscard]] Result<std::string> ShowEndedSessions(Conversation& server,
                                                    const SessionsRequest& request);
[[nodiscard]] Result<std::string> RevokeAndShowSessions(Conversation& server,
                                                        const SessionsRequest& request);

}  // namespace cloakroom
