#pragma once

#include <string>
#include <vector>

#include "client/cli/connection/conversation.h"
#include "client/cli/format/text_layout.h"
#include "client/cli/shell/user_names.h"

namespace cloakroom {

struct SessionsRequest {
  std::string ns;
  std::string user;
  bool is_id = false;                // the user to revoke is not looked up
  std::vector<std::string> handles;  // the sessions to revoke; empty: all
  bool json = false;
};

/// The `name` of a listed or ended session. The tool derives it for a node of 0.7.0.
[[nodiscard]] std::string NameOfDevice(const ReplyTree& session);

/// A listed or ended session as it is printed in JSON: a map that always has `name`, `bound` and
/// `addresses`. The server omits the last two if it has neither.
[[nodiscard]] ReplyTree SessionAsMap(ReplyTree session);

/// Appends the rows that follow a session's own: whom it acts as, its binding, its recent
/// addresses, and the use of a replaced id. From `device_column` on, the table must have the
/// device, address, a date and last use.
void AppendUseRows(const ReplyTree& session, size_t device_column, std::vector<TextRow>& rows);

/// The subcommands of `cloakroom-cli sessions` for one user. Each returns the text to print. If the
/// user has no sessions, each tries the id that `names` finds.
///   errors  see Conversation::Ask; a PARTIAL reply is an error
///           kNotFound  a handle matches none of the user's sessions; see also CheckIsKnown
[[nodiscard]] Result<std::string> ShowLiveSessions(Conversation& server, UserNames& names,
                                                   SessionsRequest request);
/// With JSON, `warn` is told if the list is cut.
[[nodiscard]] Result<std::string> ShowEndedSessions(Conversation& server, UserNames& names,
                                                    SessionsRequest request,
                                                    FunctionRef<void(const std::string&)> warn);
[[nodiscard]] Result<std::string> RevokeAndShowSessions(Conversation& server, UserNames& names,
                                                        SessionsRequest request,
                                                        const std::string& reason);

}  // namespace cloakroom
