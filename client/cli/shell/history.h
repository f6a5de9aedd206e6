#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/registry.h"

namespace cloakroom {

inline constexpr size_t kHistoryLinesMax = 1000;

/// What the history may keep of a command: a line with kRedacted for each word that may be secret.
/// Empty if the command is unknown, because then any word may be a password, even the first.
/// `password` is that of the connection, or empty.
[[nodiscard]] std::string HistoryLine(const Registry& registry, std::vector<std::string> words,
                                      std::string_view password);

/// The file that CLOAKROOM_HISTORY names, or ~/.cloakroom_history. Several prompts can append to it
/// at once. A prompt works without it, so failures are ignored.
class HistoryFile {
 public:
  HistoryFile();

  /// The newest kHistoryLinesMax lines, oldest first. A file of twice as many is cut down to these.
  [[nodiscard]] std::vector<std::string> Load() const;
  void Append(const std::string& line) const;

 private:
  void Write(const std::string& lines, int flags) const;

  std::string path_;
};

}  // namespace cloakroom
