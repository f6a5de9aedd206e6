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

/// Reports a command's progress on standard error: as a bar on a terminal, and otherwise as an
/// occasional line. Short waits print no line.
class Progress {
 public:
  static constexpr int kLookEachMs = 200;
  static constexpr int kQuietMs = 2000;

  /// `awaited` completes the phrase "waiting for". No lines are printed for the first `quiet_ms`.
  explicit Progress(std::string awaited, int quiet_ms = kQuietMs);
  ~Progress();
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;

  /// Shows the cluster's progress. Call every kLookEachMs with the latest report.
  void Show(const ClusterReport& report);
  /// Shows the progress of work that the tool does itself. Call every kLookEachMs. `done` is
  /// from 0 to 1, or nullopt to show only the text.
  void Show(std::optional<double> done, const std::string& text);
  /// Prints a line in place of the bar. The next Show redraws the bar.
  void Say(const std::string& line, std::FILE* out = stderr);
  void EraseBar();

 private:
  /// Counts one poll, and returns whether it should print a line.
  bool IsLineDue();

  const std::string awaited_;
  const int quiet_looks_;
  const bool is_terminal_;
  int looks_ = 0;
  bool has_bar_ = false;
  uint64_t most_slots_ = 0;  // the peak number of slots left to migrate
  uint64_t most_bytes_ = 0;
  std::map<std::string, int> warned_;  // warning prefix -> number of reports that contained it
};

/// Sends a long-running command to `endpoint`, shows its progress, and returns the reply's text.
///   errors  see Link::Open and AskNode
[[nodiscard]] Result<std::string> CallWithProgress(const Endpoint& endpoint,
                                                   const std::vector<std::string>& args,
                                                   int quiet_ms = Progress::kQuietMs);

}  // namespace cloakroom
