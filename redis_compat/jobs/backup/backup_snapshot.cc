#include "redis_compat/jobs/backup/backup_snapshot.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/env/disk_path.h"

namespace cloakroom {
namespace {

constexpr size_t kBackupUnits = 64;  // the work budget of one Step() call
// Old values kept for the backup may take up to one eighth of the used memory.
constexpr size_t kBackupMemoryShare = 8;

/// Returns the path of the spill file, or "" if the server is configured to keep data off the disk.
std::string SpillPathOf(const BackupContext& context) {
  const PersistenceOptions& options = context.settings.persistence;
  return context.persistence != nullptr && options.keeps() ? options.directory + "/backup.spill"
                                                           : "";
}

}  // namespace

BackupSnapshot::BackupSnapshot(const BackupContext& context, std::string path)
    : context_(context), path_(std::move(path)), unread_(env_, SpillPathOf(context)) {
  DCHECK(!shard_.has_interruptible_capture());
  shard_.SetInterruptibleCapture(
      [this] { End(Fail(Code::kUnavailable, "it is stopping, or replacing its data")); });
}

void BackupSnapshot::Capture(uint64_t backup_id) {
  DCHECK(holds_capture_ && saver_ == nullptr && scan_ == nullptr);
  HistoryId history{'S', 'N', 'A', 'P', 'S', 'H', 'O', 'T'};
  StoreInt(history.data() + 8, backup_id);
  const RecordHeader newest = shard_.newest();
  const SnapshotHeader header{history,
                              newest.sequence,
                              newest.epoch,
                              newest.time_ms,
                              shard_.clock().offsets().At(newest.time_ms),
                              shard_.clock().clock_skew_ms()};
  waiting_bytes_max_ = std::max<size_t>(options_.snapshot_waiting_bytes,
                                        shard_.Measure().Used() / kBackupMemoryShare);
  if (path_.empty()) {
    scan_ = std::make_unique<SnapshotScan>(shard_.keys(), header,
                                           SnapshotScan::Options{options_.zstd_level});
    return;
  }
  saver_ = std::make_unique<SnapshotSaver>(
      *env_.disk, shard_.keys(), header,
      SnapshotSaver::Options{path_, options_.zstd_level,
                             [this] { env_.scheduler.RequestIteration(); }},
      [this](const Result<SnapshotInfo>& saved) { OnSaved(saved); });
}

void BackupSnapshot::OnSaved(const Result<SnapshotInfo>& saved) {
  if (!saved) return End(tl::unexpected(saved.error()));
  EndCapture();
  // Sync the parent directory too, because the backup directory may have just been created.
  env_.disk->SyncDirectory(DirectoryOf(DirectoryOf(path_)),
                           [this, alive = std::weak_ptr(alive_)](Result<void> synced) {
                             if (!alive.expired()) End(std::move(synced));
                           });
}

bool BackupSnapshot::Step() {
  if (!unread_.status()) End(unread_.status());
  if (!holds_capture_) return false;
  const size_t waiting = saver_ != nullptr
                             ? saver_->WaitingBytes()
                             : MemoryBytes() - std::min(MemoryBytes(), 2 * scan_->largest_bytes());
  if (waiting > waiting_bytes_max_) {
    End(Fail(Code::kUnavailable,
             "the backup is too slow for the rate of writes: old values take {} bytes of memory, "
             "and the limit is {}",
             waiting, waiting_bytes_max_));
    return false;
  }
  if (saver_ != nullptr) return saver_->Step(kBackupUnits);
  const bool has_capacity = unread_.size() < SpillQueue::kReadAheadBytes;
  const bool is_scanned = has_capacity && scan_->Step(kBackupUnits);
  unread_.Push(scan_->Take());
  if (is_scanned) End({});
  return has_capacity && !is_scanned;
}

uint64_t BackupSnapshot::percent() const {
  return scan_ == nullptr ? 100 : scan_->entries() * 100 / (scan_->entries_expected() + 1);
}

size_t BackupSnapshot::MemoryBytes() const {
  if (saver_ != nullptr) return saver_->MemoryBytes();
  return unread_.memory_bytes() + (scan_ == nullptr ? 0 : scan_->memory_bytes());
}

void BackupSnapshot::End(Result<void> outcome) {
  EndCapture();
  if (!outcome) unread_.Clear();
  outcome_ = std::move(outcome);
  context_.waiters.Wake(await::Event::kSaveEnded);
  env_.scheduler.RequestIteration();
}

void BackupSnapshot::EndCapture() {
  saver_.reset();
  scan_.reset();
  if (std::exchange(holds_capture_, false)) shard_.SetInterruptibleCapture(nullptr);
}

}  // namespace cloakroom
