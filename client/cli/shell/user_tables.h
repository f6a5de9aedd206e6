#pragma once

#include <cstdint>
#include <string>
#include <vector>
#include "client/cli/connection/conversation.h"

namespace cloakroom {

struct UsersRequest {
  std::string ns;
  std::string id;
  std::vector<std::string> fields = {"email", "username", "name"};  // the columns of a list
  std::string search;                                               // empty: all users are listed
  size_t limit = SIZE_MAX;
  bool reveals = false;  // show fields that look like secrets
  bool json = false;
};

/// Continues "blocked" in a sentence. `block` is a reply of SESSION.BLOCKED.
[[nodiscard]] std::string DescribeBlock(const ReplyTree& block);

/// The subcommands of `cloakroom-cli users`. Each returns the text to print.
///   errors  see Conversation::Ask
///           kNotFound  the user to show does not exist, or the id to erase is an email or label
///           kInvalid   several users have the label
[[nodiscard]] Result<std::string> FindLabelledUsers(Conversation& server,
                                                    const UsersRequest& request,
                                                    FunctionRef<void(const std::string&)> warn);
[[nodiscard]] Result<std::string> ListUserRows(Conversation& server, const UsersRequest& request);
[[nodiscard]] Result<std::string> ShowUserRow(Conversation& server, const UsersRequest& request);
[[nodiscard]] Result<std::string> EraseUserData(Conversation& server, const UsersRequest& request);

}  // namespace cloakroom
