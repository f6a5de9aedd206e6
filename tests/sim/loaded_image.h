#pragma once

#include <cstdint>
#include <string>

#include "store/base/result.h"
#include "store/snapshot/snapshot_loader.h"

namespace cloakroom {

/// Loads the image at `path` into the empty `keys`, in slices of `bytes`. Returns its header.
inline Result<SnapshotHeader> LoadImage(Disk& disk, const std::string& path, uint64_t bytes,
                                        Keyspace& keys) {
  TRY(SnapshotLoader loader, SnapshotLoader::Open(disk, path));
  for (bool more = true; more;) {
    TRY(more, loader.Step(keys, bytes));
  }
  return loader.header();
}

}  // namespace cloakroom
