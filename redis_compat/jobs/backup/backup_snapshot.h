#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "redis_compat/jobs/backup/backup_context.h"
#include "redis_compat/jobs/backup/spill_queue.h"
#include "store/shard/shard.h"
#include "store/snapshot/snapshot_saver.h"

namespace cloakroom {

/// One shard's snapshot within a backup, written to a file or a reader. The constructor reserves
/// the shard's only capture, so that Capture need not wait.
class BackupSnapshot {
 public:
  /// `path` is empty if the caller reads the snapshot from `unread()`.
  ///   precondition  no other capture is running
  BackupSnapshot(const BackupContext& context, std::string path);
  ~BackupSnapshot() { EndCapture(); }
  BackupSnapshot(const BackupSnapshot&) = delete;
  BackupSnapshot& operator=(const BackupSnapshot&) = delete;

  /// Captures the current state, between two records. Does not block.
  void Capture(uint64_t backup_id);
  /// Scans a little, unless enough output is buffered. Returns whether more work is ready.
  bool Step();

  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] bool is_opening() const { return saver_ != nullptr && !saver_->is_open(); }
  /// Has a value when the scan is complete and its file durable, or when it has failed.
  [[nodiscard]] const std::optional<Result<void>>& outcome() const { return outcome_; }
  [[nodiscard]] SpillQueue& unread() { return unread_; }
  [[nodiscard]] uint64_t percent() const;
  [[nodiscard]] size_t MemoryBytes() const;

 private:
  void OnSaved(const Result<SnapshotInfo>& saved);
  void End(Result<void> outcome);
  void EndCapture();

  const BackupContext& context_;
  const ServerEnv& env_ = context_.env;
  Shard& shard_ = context_.shard;
  const PersistenceOptions& options_ = context_.settings.persistence;
  const std::string path_;
  bool holds_capture_ = true;
  size_t waiting_bytes_max_ = 0;
  std::unique_ptr<SnapshotSaver> saver_;  // with a path
  std::unique_ptr<SnapshotScan> scan_;    // without a path
  SpillQueue unread_;
  std::optional<Result<void>> outcome_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace cloakroom
