#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "store/base/time.h"
#include "store/snapshot/recover_until.h"
#include "store/snapshot/snapshot_format.h"
#include "store/wal/group_commit.h"

namespace cloakroom {

/// A snapshot is due once both `after_ms` and `changes` have accumulated since the last one.
struct SaveRule {
  TimeMs after_ms = 0;
  uint64_t changes = 0;
};

/// External data to load at startup if the data directory has no state. At most one of `backup`,
/// `dump` and `commands` is set.
struct FirstState {
  std::string backup;             // a snapshot written by BACKUP
  bool backup_is_copy = false;    // `backup` is a temporary copy, which startup removes
  bool is_past = true;            // `backup` may lack confirmed logouts: see past_sessions.h
  bool skips_ids = false;         // advance its id sequences, as in cluster recovery
  std::string dump;               // a Redis server RDB file
  std::string commands;           // a Redis server append-only file, or its manifest
  bool found = false;             // found automatically, not chosen by the operator
  bool skip_other_types = false;  // skip values of unsupported types
  /// The operator's files from which `backup` comes. Empty if the server may overwrite them.
  std::vector<std::string> inputs{};
  std::string absolute_directory{};  // the data directory, for messages; may be empty
};

/// Persistence settings. All except the paths and the startup options may change at runtime.
struct PersistenceOptions {
  std::string directory = ".";             // holds the snapshots
  std::string log_name = "appendonlydir";  // a subdirectory of `directory`

  bool log = true;  // whether there is a log
  SyncPolicy sync = SyncPolicy::kEverySecond;
  uint64_t log_segment_bytes = uint64_t{64} << 20;  // see WalWriter::Options
  uint64_t log_reserve_bytes = uint64_t{4} << 20;   // see WalWriter::Options
  /// Records before the oldest snapshot are dropped, except for the last `log_keep_bytes` of the
  /// log and for records that are younger than `log_keep_ms`.
  uint64_t log_keep_bytes = 0;
  TimeMs log_keep_ms = 0;

  int64_t id_margin = 0;        // how many ids each sequence skips in a recovery
  bool restore_revoked = true;  // whether a past state loses its sessions: see past_sessions.h

  uint32_t snapshots_kept = 2;
  int zstd_level = kZstdLevel;  // 0: snapshots are not compressed
  std::vector<SaveRule> save_rules;
  /// A snapshot is also due when the log has grown since the last one by both `log_bytes_min` and
  /// `log_growth_percent` of that snapshot's size. 0 percent disables this rule.
  uint64_t log_bytes_min = uint64_t{64} << 20;
  uint32_t log_growth_percent = 100;
  /// A snapshot is aborted when its buffered output exceeds both this and an eighth of the
  /// memory in use. See SnapshotSaver::WaitingBytes.
  uint64_t snapshot_waiting_bytes = uint64_t{64} << 20;
  /// Whether writes are refused after a snapshot has failed, until one succeeds. This applies only
  /// if there are save rules, and not to a lack of space while the log protects the writes.
  bool stop_writes_on_failure = true;

  RecoverUntil until;  // point-in-time recovery at startup
  FirstState first;

  /// Whether the shard writes to the directory automatically. If not, existing files are left
  /// alone, because other processes may share them.
  [[nodiscard]] bool keeps() const { return log || !save_rules.empty(); }
};

}  // namespace cloakroom
