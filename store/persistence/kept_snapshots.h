#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/persistence/persistence_options.h"
#include "store/snapshot/snapshot_files.h"

namespace cloakroom {

/// Tracks the snapshots in the data directory, and removes the oldest ones beyond the configured
/// number, one at a time.
class KeptSnapshots {
 public:
  /// `trimmed` is called when trimming ends, with the oldest snapshot's record. Only the log after
  /// that record is still needed. `kept_from` returns the first record that `log-keep` retains.
  KeptSnapshots(Disk& disk, const PersistenceOptions& options,
                std::function<void(uint64_t oldest)> trimmed, std::function<uint64_t()> kept_from);

  /// Finds the snapshots in the directory. Blocks.
  [[nodiscard]] Result<void> Find();
  /// Adds a new snapshot, which replaces one at the same path. Call Trim next.
  void Add(const SnapshotFile& snapshot);
  /// Forgets all snapshots, because their files were removed or belong to another state.
  void Forget() { snapshots_.clear(); }
  /// Whether there are as many snapshots as the options ask for.
  [[nodiscard]] bool has_enough() const { return snapshots_.size() >= options_.snapshots_kept; }
  /// The size of the newest snapshot. 0: there is none.
  [[nodiscard]] uint64_t newest_bytes() const {
    return snapshots_.empty() ? 0 : snapshots_.front().bytes;
  }
  /// The total size of the snapshots.
  [[nodiscard]] uint64_t bytes() const;
  /// Precondition: there is a snapshot.
  [[nodiscard]] const SnapshotFile& newest() const { return snapshots_.front(); }
  /// An older snapshot that `log-keep` does not need, or nullptr.
  [[nodiscard]] const SnapshotFile* Expendable() const { return Surplus(1); }

  /// The record of the newest snapshot taken at or before record `sequence`, if any.
  [[nodiscard]] std::optional<uint64_t> NewestUpTo(uint64_t sequence) const;
  /// Removes the snapshots that have records after `sequence`. Blocks.
  ///   precondition  not busy()
  [[nodiscard]] Result<void> RemoveAfter(uint64_t sequence);

  /// Begins to remove surplus snapshots, unless busy().
  void Trim();
  /// Prevents the removal of snapshots until Release is called. Returns false if already busy().
  [[nodiscard]] bool Hold();
  /// Ends Hold, and trims.
  void Release();
  /// Ends Hold once `snapshot` has been removed.
  void Remove(const SnapshotFile& snapshot);
  /// Whether a removal is running or Hold is in effect. No snapshot may start meanwhile, because it
  /// could have the same name as the file being removed.
  [[nodiscard]] bool busy() const { return busy_; }

 private:
  [[nodiscard]] const SnapshotFile* Surplus(size_t kept) const;

  Disk& disk_;
  const PersistenceOptions& options_;
  const std::function<void(uint64_t oldest)> trimmed_;
  const std::function<uint64_t()> kept_from_;
  std::vector<SnapshotFile> snapshots_;  // newest first
  bool busy_ = false;
};

}  // namespace cloakroom
