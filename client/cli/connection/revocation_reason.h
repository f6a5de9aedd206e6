#pragma once

#include <cstddef>
#include <string>

#include "client/cli/connection/conversation.h"

namespace cloakroom {

/// The reason that an operator gives for ending sessions.
struct RevocationReason {
  static constexpr size_t kBytesMax = 200;

  std::string text;         // empty: none
  bool is_dropped = false;  // a server was too old for it

  /// Sends a revocation with the option REASON, and repeats it without if the server lacks that.
  ///   errors  see Conversation::Ask
  [[nodiscard]] Result<ReplyTree> Ask(Conversation& server, const Conversation::ArgList& args);
};

}  // namespace cloakroom
