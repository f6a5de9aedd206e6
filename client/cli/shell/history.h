#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/registry.h"

namespace cloakroom {

inline constexpr size_t kHistoryLinesMax = 1000;

/// Returns the history line for a command, with kRedacted in place of each possible secret.
/// Returns an empty line for an unknown command, where even the name may be a password.
/// `password` is the connection's password, if any.
[[nodiscard]] std::string HistoryLine(const Registry& registry, std::vector<std::string> args,
                                      std::string_view password);

/// The history file: $CLOAKROOM_HISTORY, or ~/.cloakroom_history. Several shells can append to
/// it concurrently. History is optional, so I/O errors are ignored.
class HistoryFile {
 public:
  HistoryFile();

  /// Returns the last kHistoryLinesMax lines, oldest first. Trims a file twice that long to them.
  [[nodiscard]] std::vector<std::string> Load() const;
  void Append(const std::string& line) const;

 private:
  void Write(const std::string& lines, int flags) const;

  std::string path_;
};

}  // namespace cloakroom
