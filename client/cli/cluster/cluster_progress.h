#pragma once

#include <cstdint>
#include <cstdio>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/cluster/cluster_report.h"
#include "client/link.h"

namespace cloakroom {

/// Tells on standard error what a command waits for: with a bar on a terminal, and otherwise with a
/// line now and then. It is silent on what passes within moments.
class Progress {
 public:
  static constexpr int kLookEachMs = 200;
  static constexpr int kQuietMs = 2000;

  /// `awaited` continues "waiting for". For `quiet_ms` only the bar is shown.
  explicit Progress(std::string awaited, int quiet_ms = kQuietMs);
  ~Progress();
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;

  /// Is called each kLookEachMs, with the newest report.
  void Show(const ClusterReport& report);
  /// Is called each kLookEachMs by a command that does the work itself. `done` is from 0 to 1;
  /// without it, only the text is shown.
  void Show(std::optional<double> done, const std::string& text);
  /// Prints a line in place of the bar, which the next Show draws again.
  void Say(const std::string& line, std::FILE* out = stderr);
  void EraseBar();

 private:
  /// Counts a look, and returns whether a line is to be printed at it.
  bool IsLineDue();

  const std::string awaited_;
  const int quiet_looks_;
  const bool is_terminal_;
  int looks_ = 0;
  bool has_bar_ = false;
  uint64_t most_slots_ = 0;  // that were left so far
  uint64_t most_bytes_ = 0;
  std::map<std::string, int> warned_;  // how many reports had a warning, by its beginning
};

/// Sends a command that may take any time to the node at `endpoint`, and shows its progress.
///   returns  the text of the reply
///   errors   those of Link::Open and AskNode
[[nodiscard]] Result<std::string> AskPatiently(const Endpoint& endpoint,
                                               const std::vector<std::string>& words,
                                               int quiet_ms = Progress::kQuietMs);

}  // namespace cloakroom
