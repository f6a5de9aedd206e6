#pragma once

#include <string>
#include <vector>

#include "client/cli/shell/conversation.h"
#include "client/cli/shell/user_names.h"

namespace cloakroom {

struct SessionsRequest {
  std::string ns;
  std::string user;
  std::vector<std::string> handles;  // the sessions to revoke; empty: all
  bool json = false;
};

/// The subcommands of `cloakroom-cli sessions` for one user. Each returns the text to print. If the
/// user has no sessions, each tries the id that `names` finds.
///   errors  see Conversation::Ask; a PARTIAL reply is an error
///           kNotFound  a handle matches none of the user's sessions; see also CheckIsLoggedOut
[[nodiscard]] Result<std::string> ShowLiveSessions(Conversation& server, UserNames& names,
                                                   SessionsRequest request);
/// With JSON, `warn` is told if the list is cut.
[[nodiscard]] Result<std::string> ShowEndedSessions(Conversation& server, UserNames& names,
                                                    SessionsRequest request,
                                                    FunctionRef<void(const std::string&)> warn);
[[nodiscard]] Result<std::string> RevokeAndShowSessions(Conversation& server, UserNames& names,
                                                        SessionsRequest request);

}  // namespace cloakroom
