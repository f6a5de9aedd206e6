#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "client/cli/connection/conversation.h"

namespace cloakroom {

/// The label of a listed or ended session, or "".
[[nodiscard]] const std::string& LabelOf(const ReplyTree& session);
/// The first label in a list of sessions, or "".
[[nodiscard]] std::string FirstLabel(const ReplyTree& sessions);
/// The newest label in a user's sessions or history, as far as the account may read them.
[[nodiscard]] std::string LabelOfUser(Conversation& server, const std::string& ns,
                                      const std::string& id);
/// Names a user for a terminal: "42 (ana@example.org)", or "42" without a label.
[[nodiscard]] std::string WithLabel(std::string_view id, std::string_view label);

struct LabelledUsers {
  struct User {
    std::string label;
    bool is_logged_in = false;
  };
  std::map<std::string, User> by_id;
  std::string caveat;  // why the list may be incomplete, as a clause; empty: it is complete
};

enum class LabelMatch : uint8_t { kWhole, kPart };

/// Scans the sessions and the history of `ns` for users whose label is, or contains, `text` in any
/// case. It stops at a thousand users.
///   errors  see Conversation::Ask, but a history that cannot be searched is only a caveat
[[nodiscard]] Result<LabelledUsers> FindByLabel(Conversation& server, const std::string& ns,
                                                const std::string& text, LabelMatch match);

}  // namespace cloakroom
