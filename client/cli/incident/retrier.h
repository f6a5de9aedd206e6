#pragma once

#include <functional>
#include <string>

#include "client/cli/connection/conversation.h"
#include "store/base/time.h"

namespace cloakroom::incident {

/// The share of the slots that a scan has passed when it returns `cursor`.
[[nodiscard]] double ShareBefore(const ReplyTree& cursor);

/// Sends commands that are safe to repeat, and repeats them after a lost connection or an error
/// that passes by itself.
class Retrier {
 public:
  struct Options {
    TimeMs patience_ms = 0;
    /// Chooses the node for each connection.
    std::function<Endpoint()> find_node;
    /// Shows why a command is waiting.
    std::function<void(const std::string& reason)> show_wait;
    std::function<bool()> is_interrupted;
  };

  explicit Retrier(Options options);

  ///   errors  kVerbatim     the server has refused the command
  ///           kUnavailable  it has failed for `patience_ms`, or the user has interrupted it
  [[nodiscard]] Result<ReplyTree> Ask(const Conversation::ArgList& args);

  /// Sends `args` with each cursor from 0 on, and passes the second part of each reply to `take`,
  /// with the share of the slots that is done. For errors, see Ask.
  [[nodiscard]] Result<void> ForEachPage(
      Conversation::ArgList args, FunctionRef<Result<void>(ReplyTree& page, double done)> take);

  /// Whether a command was repeated, so that a count in its reply may lack the first attempt.
  [[nodiscard]] bool has_repeated() const { return has_repeated_; }

 private:
  const Options options_;
  Conversation server_;
  bool has_repeated_ = false;
};

}  // namespace cloakroom::incident
