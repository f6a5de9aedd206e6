#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"

namespace cloakroom {

/// Reads a whole file. "-" is standard input.
[[nodiscard]] Result<std::string> ReadConfigFile(const std::string& path);

struct ConfigFile {
  std::string path;  // as errors name it
  std::string text;
};

/// A line `include`.
struct Include {
  std::string pattern;
  std::string dir;   // the value of option dir at that line
  std::string from;  // the path of the file that has the line
};

/// Reads the files that a glob matches, in order. A path without wildcards must exist. A relative
/// one is looked for in the working directory, then in `dir`, and without wildcards also beside the
/// file that names it.
[[nodiscard]] Result<std::vector<ConfigFile>> ReadIncludedFiles(const Include& include);

/// Gives the file at `path` the content `text`, or leaves it unchanged. Writes and syncs a
/// temporary file beside it, and renames that. The new file has the mode of the old one, and its
/// owner if the process may do that. A link to the file stays a link. A file that cannot be
/// replaced is written in place: one that is a mount of its own, or whose directory is read-only.
[[nodiscard]] Result<void> ReplaceFile(const std::string& path, std::string_view text);

/// The absolute path of a file, without links. If there is no such file, `path` itself.
[[nodiscard]] std::string AbsolutePath(const std::string& path);

}  // namespace cloakroom
