#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/keyspace/keyspace.h"
#include "store/op/session_key.h"
#include "store/snapshot/snapshot_format.h"

namespace cloakroom {

/// Some complete entries of a snapshot, together with all of the snapshot's policies.
struct SnapshotPiece {
  Keyspace& keys;
  const SnapshotHeader& header;
  double progress = 0;  // the fraction of the file that has been read

  /// Applies `batch` at the time of the snapshot, and clears it.
  void Apply(WriteBatch& batch) const;
  /// The keys of all sessions, rotated tokens and tombstones.
  [[nodiscard]] std::vector<SessionKey> Tokens() const;
};

/// Reads a snapshot in constant memory: `blocks` of 64 KiB, plus the large values that span them.
/// Each entry is in exactly one piece, which `visit` may change.
///   errors  those of SnapshotLoader and of `visit`
[[nodiscard]] Result<void> ForEachPiece(Disk& disk, const std::string& path, uint32_t databases,
                                        size_t blocks,
                                        FunctionRef<Result<void>(const SnapshotPiece&)> visit);

}  // namespace cloakroom
