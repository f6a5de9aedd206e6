#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "store/base/result.h"
#include "store/base/time.h"

namespace cloakroom {

/// Loading progress at startup.
struct LoadingStatus {
  bool loading = false;
  TimeMs loading_since_ms = 0;  // by the wall clock
  TimeMs loading_took_ms = 0;
  uint64_t loaded_bytes = 0;
  uint64_t total_bytes = 0;
  uint64_t loaded_entries = 0;  // from the snapshot or the imported file
  uint64_t loaded_expired = 0;  // not in loaded_entries, because they had expired
  uint64_t loaded_records = 0;
};

/// The snapshot or backup that is being taken, and the last one of each kind.
struct SnapshotJobStatus {
  bool saving = false;
  bool saving_backup = false;
  bool save_scheduled = false;  // a snapshot follows the one that is being taken
  TimeMs save_took_ms = 0;      // so far
  uint64_t save_entries = 0;
  uint64_t save_entries_expected = 0;
  uint64_t save_memory_bytes = 0;
  uint64_t save_memory_peak_bytes = 0;
  uint64_t last_memory_bytes = 0;  // the peak of the last snapshot or backup
  bool last_backup_good = true;
  std::string last_backup;          // its path; empty: there was none
  TimeMs last_backup_ended_ms = 0;  // by the wall clock, even if it failed
  TimeMs last_backup_ms = 0;        // see LastBackup
};

/// Statistics on the snapshots saved in the data directory.
struct SavedSnapshotStatus {
  TimeMs last_save_ms = 0;          // last successful save, or process start
  uint64_t last_save_sequence = 0;  // record of this process's last good snapshot
  TimeMs last_took_ms = -1;         // duration of the last snapshot; -1: none
  bool last_save_good = true;
  uint64_t failed_in_a_row = 0;  // consecutive failed snapshots
  uint64_t saves = 0;
  uint64_t changes_since_save = 0;
  uint64_t snapshot_bytes = 0;  // size of the newest snapshot
};

struct LogStatus {
  bool log = false;
  uint64_t log_bytes = 0;
  uint64_t log_pending_bytes = 0;
  uint64_t log_buffer_bytes = 0;  // memory used by write buffers
  bool log_syncing = false;
  bool log_refuses = false;
  uint64_t log_first = 0;
  size_t log_segments = 0;
};

/// The state of the disk that holds the data directory. Nodes send these values to each other.
enum class DiskState : uint8_t {
  kOk = 0,
  kHung = 1,
  kFull = 2,  // or writes fail for another reason
};

[[nodiscard]] constexpr const char* DiskStateName(DiskState state) {
  return state == DiskState::kOk ? "ok" : state == DiskState::kHung ? "hung" : "full";
}

struct DiskStatus {
  DiskState disk_state = DiskState::kOk;
  TimeMs disk_wait_ms = 0;           // age of the oldest unfinished write or sync
  std::string disk_error;            // why the state is kFull
  bool disk_blocks_replies = false;  // ordinary writes, and the reads after them, are stalled

  /// Guards a blocking write, which would freeze the whole server on a hung disk.
  [[nodiscard]] Result<void> CheckDiskResponds() const {
    if (disk_state != DiskState::kHung) return {};
    return Fail(Code::kUnavailable, "the disk is hung: a write or sync has not finished in {} s",
                disk_wait_ms / 1000);
  }
};

/// Whether the disk is large enough. See DiskSpace. The sizes are 0 if that is unknown.
struct SpaceStatus {
  uint64_t disk_available_bytes = 0;
  uint64_t disk_recommended_bytes = 0;
  bool disk_is_small = false;
  bool reclaimed = false;  // an older snapshot was removed early within the last hour
};

/// What INFO persistence shows.
struct PersistenceStatus : LoadingStatus,
                           SnapshotJobStatus,
                           SavedSnapshotStatus,
                           LogStatus,
                           DiskStatus,
                           SpaceStatus {};

}  // namespace cloakroom
