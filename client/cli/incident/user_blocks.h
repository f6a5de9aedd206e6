#pragma once

#include <optional>
#include <string>

#include "client/cli/incident/retrier.h"
#include "client/cli/shell/user_names.h"

namespace cloakroom::incident {

struct BlockRequest {
  std::string ns;
  std::string name;
  bool is_id = false;  // the name is not looked up as an email, username or label
  std::optional<TimeMs> span_ms;
  std::string reason;
  bool json = false;
};

/// `users block`, `unblock` and `blocked`. Each returns the text to print. `names` looks up users.
///   errors  see Retrier::Ask
///           kInvalid   the name could mean two users
///           kNotFound  the user to block is unknown, or an email cannot be resolved
[[nodiscard]] Result<std::string> BlockUser(Retrier& server, UserNames& names,
                                            const BlockRequest& request);
[[nodiscard]] Result<std::string> UnblockUser(Retrier& server, UserNames& names,
                                              const BlockRequest& request);
[[nodiscard]] Result<std::string> ListBlocks(Retrier& server, UserNames& names,
                                             const BlockRequest& request);

}  // namespace cloakroom::incident
