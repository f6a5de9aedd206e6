#pragma once

#include <CLI/CLI.hpp>
#include <string>
#include <string_view>
#include <utility>

#include "client/cli/cluster/cluster_progress.h"
#include "client/cli/incident/retrier.h"

namespace cloakroom {

/// What one run of a subcommand prints and asks. Only results go to standard output.
class Dialog {
 public:
  /// `command` is the subcommand's name, which begins each message.
  explicit Dialog(std::string command) : command_(std::move(command)) {}

  /// Prints a part of the result, which must be safe for a terminal.
  [[nodiscard]] Result<void> Print(std::string_view text);
  void Warn(const std::string& message);
  /// Asks a question whose default answer is no.
  [[nodiscard]] bool Confirms(const std::string& question);
  /// Prints the rest of the result, or the error. Returns the exit code.
  [[nodiscard]] int Finish(const Result<std::string>& text);
  /// Prints a usage error, and returns its exit code.
  [[nodiscard]] int Misused(const std::string& message);
  [[nodiscard]] Progress& progress() { return progress_; }

  /// Adds --retry-timeout, which MakeRetrier obeys.
  void AddRetryOption(CLI::App& command);
  /// Opens another connection with the account of `server`.
  ///   errors  see Conversation::Connect
  [[nodiscard]] Result<incident::Retrier> MakeRetrier(Conversation& server);

 private:
  const std::string command_;
  Progress progress_{""};
  int patience_s_ = 60;
};

}  // namespace cloakroom
