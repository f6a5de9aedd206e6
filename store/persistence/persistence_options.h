#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "store/base/time.h"
#include "store/snapshot/image_format.h"
#include "store/snapshot/recover_until.h"
#include "store/wal/group_commit.h"

namespace cloakroom {

/// An image is due when so many changes were made, and so much time has passed, since the last one.
struct SaveRule {
  TimeMs after_ms = 0;
  uint64_t changes = 0;
};

/// A state from elsewhere, which a start loads if its directory has none. At most one of `backup`,
/// `dump` and `commands` is set.
struct FirstState {
  std::string backup;           // an image that BACKUP wrote
  bool backup_is_copy = false;  // whether it was made for this start, which removes it
  bool is_past = true;          // whether the backup may lack confirmed changes
  bool ends_sessions = false;   // whether the sessions of the backup are ended
  bool skips_ids = false;       // whether its sequences skip ahead, as in the recovery of a cluster
  std::string dump;             // a dump file of a Redis
  std::string commands;         // an append-only file of a Redis, or its manifest
  bool found = false;           // whether the server found the state by itself
  bool skip_other_types = false;  // whether values are left out that the store has no type for
};

/// How a shard is kept on disk. All but the names and what concerns the start may change while the
/// shard serves.
struct PersistenceOptions {
  std::string directory = ".";             // holds the images
  std::string log_name = "appendonlydir";  // the log's directory, within that one

  bool log = true;  // whether there is a log
  SyncPolicy sync = SyncPolicy::kEverySecond;
  uint64_t log_segment_bytes = uint64_t{64} << 20;  // see WalWriter::Options
  uint64_t log_reserve_bytes = uint64_t{4} << 20;   // see WalWriter::Options
  /// Records before the oldest image are dropped, except for the last `log_keep_bytes` of the log
  /// and for records that are younger than `log_keep_ms`.
  uint64_t log_keep_bytes = 0;
  TimeMs log_keep_ms = 0;

  int64_t id_margin = 0;  // how many ids each sequence skips in a recovery

  uint32_t images_kept = 2;
  int zstd_level = kZstdLevel;  // 0: images are not compressed
  std::vector<SaveRule> save_rules;
  /// An image is also due when the log has grown by `log_bytes_min` since the last one, and by
  /// `log_growth_percent` of the size of that image. 0 per cent: the log's length does not matter.
  uint64_t log_bytes_min = uint64_t{64} << 20;
  uint32_t log_growth_percent = 100;
  /// An image is given up when more than this waits in memory for the disk, and more than an eighth
  /// of the memory in use. See ImageSaver::WaitingBytes.
  uint64_t image_waiting_bytes = uint64_t{64} << 20;
  /// Whether writes are refused after an image has failed, until one succeeds. This applies only
  /// if there are save rules.
  bool stop_writes_on_failure = true;

  RecoverUntil until;  // the start goes back to this point
  FirstState first;

  /// Whether the shard writes to the directory without being asked to. If not, its files are left
  /// alone, because other processes may share them.
  [[nodiscard]] bool keeps() const { return log || !save_rules.empty(); }
};

}  // namespace cloakroom
