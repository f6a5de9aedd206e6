#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/persistence/disk_log.h"
#include "store/persistence/kept_snapshots.h"
#include "store/persistence/persistence_options.h"
#include "store/persistence/persistence_status.h"
#include "store/snapshot/snapshot_verifier.h"

namespace cloakroom {

/// Divides the disk between the log and the snapshots. Only a new snapshot can shorten the log, so
/// there must always be room for one. On a small disk, snapshots therefore start earlier, and older
/// ones are removed before the new one is written instead of afterwards.
///
/// The *available* space is the free space plus what the log and the snapshots take. The server's
/// own writes do not change it, so an occasional measurement is enough.
class DiskSpace {
 public:
  /// `grew` is called when clearly more space has become available.
  DiskSpace(Clock& clock, Disk& disk, const DiskLog& log, KeptSnapshots& snapshots,
            const PersistenceOptions& options, std::function<void()> grew);
  DiskSpace(const DiskSpace&) = delete;
  DiskSpace& operator=(const DiskSpace&) = delete;

  /// Measures the disk, and makes room if the log is about to fill it. Call about ten times a
  /// second, but not while a snapshot is being written.
  void Housekeep();

  /// Whether another snapshot of the newest one's size fits beside the present files.
  [[nodiscard]] bool FitsSnapshot() const { return Fits(UsedBytes() + snapshots_.newest_bytes()); }
  /// Whether a snapshot is due because it might not fit beside a longer log, or to replace a
  /// damaged one.
  [[nodiscard]] bool NeedsSnapshot() const;
  /// How long the log may be without endangering the next snapshot.
  [[nodiscard]] uint64_t LogBytesMax() const;

  /// Begins to verify the newest snapshot, and then removes an older one. If the newest is damaged,
  /// that one is removed instead. KeptSnapshots is busy() meanwhile.
  ///   returns  false if no snapshot can be removed now
  bool Reclaim();
  /// Removes an older snapshot if the newest is intact, and returns whether it did. Blocks.
  [[nodiscard]] bool ReclaimNow();
  /// Ends a running verification without removing anything. Call before the snapshots change.
  void Cancel();

  /// `memory_limit_bytes` is maxmemory, or 0.
  [[nodiscard]] SpaceStatus status(uint64_t memory_limit_bytes) const;

 private:
  [[nodiscard]] uint64_t UsedBytes() const { return snapshots_.bytes() + log_.bytes(); }
  [[nodiscard]] uint64_t MarginBytes() const;
  [[nodiscard]] bool Fits(uint64_t bytes) const;
  void Measure();
  void OnVerified(const Result<void>& result);
  void RecordRemoval(const SnapshotFile& snapshot);

  Clock& clock_;
  Disk& disk_;
  const DiskLog& log_;
  KeptSnapshots& snapshots_;
  const PersistenceOptions& options_;
  const std::function<void()> grew_;

  std::optional<uint64_t> available_bytes_;  // no value: unknown, and assumed to be enough
  int64_t measure_due_us_ = 0;               // INT64_MAX while a measurement is running
  std::unique_ptr<SnapshotVerifier> verifier_;
  int64_t verify_not_before_us_ = 0;  // earliest retry after a read error
  uint64_t damaged_sequence_ = 0;     // of the last snapshot that was removed as damaged
  int64_t warns_until_us_ = 0;        // of the last removal
  uint64_t used_at_removal_bytes_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // for the callback of Measure
};

}  // namespace cloakroom
