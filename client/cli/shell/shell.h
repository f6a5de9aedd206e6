#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/cli/shell/conversation.h"
#include "client/cli/shell/reply_text.h"

namespace cloakroom {

struct ShellOptions {
  Endpoint endpoint;
  ReplyForm form = ReplyForm::kRaw;
  bool wants_resp3 = false;
  /// Runs a command of the tool itself, and returns its exit code. Nothing: it is for the server.
  std::optional<int> (*run_own)(Conversation& server, const std::vector<std::string>& words,
                                bool json) = nullptr;
};

/// Runs the command `words`, and prints its replies. Without words, it runs what is typed at a
/// prompt, or else the lines of standard input.
///   returns  the exit code: 0; 1 if a command has failed, but not at the prompt; 2 if there is
///   none
[[nodiscard]] int RunShell(const ShellOptions& options, const std::vector<std::string>& words);

}  // namespace cloakroom
