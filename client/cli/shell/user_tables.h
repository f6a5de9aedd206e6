#pragma once

#include <cstdint>
#include <string>
#include <vector>
#include "client/cli/shell/conversation.h"

namespace cloakroom {

struct UsersRequest {
  std::string ns;
  std::string id;
  std::vector<std::string> fields = {"email", "username", "name"};  // the columns of a list
  std::string search;                                               // empty: all users are listed
  size_t limit = SIZE_MAX;
  bool reveals = false;  // whether fields that look like secrets are shown
  bool json = false;
};

/// The work of `cloakroom-cli users`. Each returns the text to print.
///   errors  those of Conversation::Ask
///           kNotFound  there is no user to show, or the id to erase is somebody's email
[[nodiscard]] Result<std::string> ListUserRows(Conversation& server, const UsersRequest& request);
[[nodiscard]] Result<std::string> ShowUserRow(Conversation& server, const UsersRequest& request);
[[nodiscard]] Result<std::string> EraseUserData(Conversation& server, const UsersRequest& request);

}  // namespace cloakroom
