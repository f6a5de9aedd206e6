#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"

namespace cloakroom {

/// Reads a whole file. "-" is standard input.
[[nodiscard]] Result<std::string> ReadConfigFile(const std::string& path);

struct ConfigFile {
  std::string path;  // the path as shown in errors
  std::string text;
};

/// An `include` directive.
struct Include {
  std::string pattern;
  std::string dir;   // the value of `dir` at the directive
  std::string from;  // the path of the including file
};

/// Reads the files that match an `include`, in order. A path without wildcards must exist. A
/// relative path is tried in the working directory, then in `dir`, and then, if it has no
/// wildcards, next to the including file.
[[nodiscard]] Result<std::vector<ConfigFile>> ReadIncludedFiles(const Include& include);

/// Atomically replaces the file at `path` with `text`, by syncing and renaming a temporary
/// file. Preserves the mode, symbolic links and, if permitted, the owner. Falls back to writing
/// in place if the file is a mount point or its directory is read-only.
[[nodiscard]] Result<void> ReplaceFile(const std::string& path, std::string_view text);

/// Returns the absolute path with links resolved, or `path` itself if the file does not exist.
[[nodiscard]] std::string AbsolutePath(const std::string& path);

}  // namespace cloakroom
