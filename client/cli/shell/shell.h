#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/cli/connection/conversation.h"
#include "client/cli/shell/reply_text.h"

namespace cloakroom {

struct ShellOptions {
  Endpoint endpoint;
  ReplyForm form = ReplyForm::kRaw;
  bool wants_resp3 = false;
  /// Runs a built-in command and returns its exit code, or nullopt for a server command.
  std::optional<int> (*run_own)(Conversation& server, const std::vector<std::string>& args,
                                bool json) = nullptr;
};

/// Runs the command in `args` and prints its replies. If `args` is empty, reads commands from
/// an interactive prompt, or from standard input when not on a terminal.
///   returns  the exit code: 0, 1 if a non-interactive command failed, 2 if no command was given
[[nodiscard]] int RunShell(const ShellOptions& options, const std::vector<std::string>& args);

/// Whether Ctrl-C was pressed during the current command of the prompt.
[[nodiscard]] bool WasInterrupted();

}  // namespace cloakroom
