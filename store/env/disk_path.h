#pragma once

#include <algorithm>
#include <cstddef>
#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"

namespace cloakroom {

/// The parent directory of `path`, or "." for a bare file name.
[[nodiscard]] inline std::string DirectoryOf(const std::string& path) {
  const size_t slash = path.rfind('/');
  if (slash == path.npos) return ".";
  return path.substr(0, std::max<size_t>(slash, 1));
}

/// Creates `directory` if needed and syncs its parent, so that it survives a power loss. The parent
/// must exist, and the name must not end with '/'. Blocking.
[[nodiscard]] inline Result<void> MakeDirectoryDurably(Disk& disk, const std::string& directory) {
  TRY_VOID(disk.MakeDirectoryNow(directory));
  return disk.SyncDirectoryNow(DirectoryOf(directory));
}

}  // namespace cloakroom
