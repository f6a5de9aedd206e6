#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/env/disk.h"

namespace cloakroom {

/// "image-00000000000000000042.img" for the snapshot of record 42.
[[nodiscard]] std::string SnapshotName(uint64_t sequence);
/// The inverse of SnapshotName. No value if `name` is not a snapshot name.
[[nodiscard]] std::optional<uint64_t> ParseSnapshotName(std::string_view name);

/// The suffix of a snapshot file that is still being written.
inline constexpr std::string_view kUnfinishedSuffix = ".tmp";
/// The suffix for blocking writers. It differs because a cancelled SnapshotSaver for the same
/// record may still be writing to its own file.
inline constexpr std::string_view kUnfinishedNowSuffix = ".now.tmp";

inline constexpr size_t kWriteBytes = 256 << 10;           // the smallest efficient write
inline constexpr uint64_t kSyncEach = uint64_t{32} << 20;  // keeps each sync short

struct SnapshotFile {
  std::string path;
  uint64_t sequence = 0;
  uint64_t bytes = 0;
};

struct SnapshotList {
  std::vector<SnapshotFile> snapshots;  // newest first
  std::vector<std::string> unfinished;  // left by an earlier process; removed at startup
};
/// Lists the snapshots in `directory` by name, without reading them. A missing directory has none.
[[nodiscard]] Result<SnapshotList> ListSnapshots(Disk& disk, const std::string& directory);

// The new-history marker means that the directory's state must continue as a new history, because
// later records were discarded and other nodes may still have them. It stays until a snapshot of
// the new history exists.

/// Creates the marker durably.
[[nodiscard]] Result<void> MarkNewHistory(Disk& disk, const std::string& directory);
[[nodiscard]] Result<bool> HasNewHistoryMark(Disk& disk, const std::string& directory);
[[nodiscard]] Result<void> RemoveNewHistoryMark(Disk& disk, const std::string& directory);

/// The name of the marker file for a loose log: one that starts at record `first`, and that no
/// snapshot reaches yet.
[[nodiscard]] std::string LooseLogMark(uint64_t first);
/// The inverse of LooseLogMark. No value if `name` is not such a marker.
[[nodiscard]] std::optional<uint64_t> ParseLooseLogMark(std::string_view name);

}  // namespace cloakroom
