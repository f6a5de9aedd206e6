#pragma once

#include <cstdint>
#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/keyspace/keyspace.h"
#include "store/snapshot/snapshot_loader.h"
#include "store/snapshot/snapshot_scan.h"

namespace cloakroom {

/// Like SnapshotSaver, but with blocking I/O. Startup calls Step repeatedly and answers clients in
/// between. SaveSnapshotNow runs it to completion.
class SnapshotWriter {
 public:
  struct Options {
    std::string path;
    int zstd_level = kZstdLevel;  // 0: not compressed
  };
  /// Starts the snapshot. Same preconditions as SnapshotScan.
  SnapshotWriter(Disk& disk, Keyspace& keys, const SnapshotHeader& header, Options options);
  /// Removes the file if it is not complete.
  ~SnapshotWriter();
  SnapshotWriter(const SnapshotWriter&) = delete;
  SnapshotWriter& operator=(const SnapshotWriter&) = delete;

  /// Writes about `bytes` more. Returns false once the snapshot is durable at its path. An error
  /// leaves the old file in place. Do not call again after false or an error.
  [[nodiscard]] Result<bool> Step(uint64_t bytes);
  /// Valid once Step has returned false.
  [[nodiscard]] const SnapshotInfo& info() const { return info_; }

 private:
  [[nodiscard]] std::string Unfinished() const;
  [[nodiscard]] Result<void> Finish();

  Disk& disk_;
  const Options options_;
  SnapshotScan scan_;
  DiskFilePtr file_;
  uint64_t synced_ = 0;
  SnapshotInfo info_;
};

/// Writes a whole snapshot in one call. Blocks. For SAVE, shutdown and tools.
[[nodiscard]] Result<SnapshotInfo> SaveSnapshotNow(Disk& disk, Keyspace& keys,
                                                   const SnapshotHeader& header,
                                                   const std::string& path,
                                                   int zstd_level = kZstdLevel);

}  // namespace cloakroom
