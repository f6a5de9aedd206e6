#pragma once

#include <optional>
#include <string>
#include <vector>

#include "store/base/result.h"
#include "store/env/disk.h"

namespace cloakroom {

/// The append-only file of a Redis on disk: a manifest and the files that it names, or a single
/// file (Redis 6).
struct AofFiles {
  std::string path;                // the manifest, or the single file
  std::vector<std::string> parts;  // paths in the order in which to read them
};

/// Finds the files to read. Blocks.
///   path    a manifest, a directory with one, or a single file
///   errors  kNotFound  `path` or a file that the manifest names does not exist
///           kInvalid   the manifest is malformed, or the directory holds none or several
[[nodiscard]] Result<AofFiles> ListAof(Disk& disk, const std::string& path);

/// The options that locate the append-only file of a Redis.
struct AofPlace {
  std::string directory;     // dir
  std::string subdirectory;  // appenddirname
  std::string name;          // appendfilename
};
/// Finds the append-only file that a Redis has left, if any. If there is only one, its name may
/// differ from the one in `place`.
///   errors  those of ListAof
///           kInvalid  there are files, but no manifest that gives their order
[[nodiscard]] Result<std::optional<AofFiles>> FindAof(Disk& disk, const AofPlace& place);

}  // namespace cloakroom
