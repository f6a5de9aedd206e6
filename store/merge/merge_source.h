#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>

#include "store/base/result.h"
#include "store/base/slot_set.h"
#include "store/cluster/topology/topology_document.h"
#include "store/env/disk.h"
#include "store/keyspace/keyspace.h"
#include "store/snapshot/recover_until.h"
#include "store/snapshot/snapshot_format.h"

namespace cloakroom {

/// The metadata of a Redis dump file, which records neither its shard nor its slots.
struct DumpInfo {
  std::string history;  // the replication id, which a primary shares with its replicas; or empty
  int64_t offset = 0;   // the replication offset
  uint64_t keys = 0;
  SlotSet slots{};            // the slots that contain a key
  std::set<uint64_t> sample;  // the smallest hashes of its keys
  bool skips_other_types = false;
};

/// Describes a data directory, a backup or a dump file.
struct MergeSource {
  std::string path;
  bool is_directory = false;
  std::string log_directory{};           // empty: there is no log
  bool has_state = true;                 // false: a witness, a spare, or a node in a full sync
  SnapshotHeader end{};                  // the position of the state's last record
  TopologyDocumentPtr origin = nullptr;  // see Keyspace::origin
  TopologyDocumentPtr vote = nullptr;    // the newest topology that the directory's node knew
  NodeId node = kNoNode;
  std::shared_ptr<const DumpInfo> dump = nullptr;  // nullptr: not a Redis dump file
  std::string snapshot{};  // the path of the snapshot extracted from a dump file, if any
  RecoverUntil until{};    // how far the log of a directory is read
  bool has_later = false;  // the directory has data after `until`
  bool is_past = false;    // its sessions may lack confirmed logouts: see past_sessions.h

  /// The wall clock at the end of the state.
  [[nodiscard]] TimeMs wall_ms() const { return end.time_ms + end.wall_offset_ms; }
};

/// The settings of a server that matter for reading its data.
struct SourceSettings {
  uint32_t databases = 16;
  std::string log_name = "appendonlydir";
  bool skips_other_types = false;  // see DumpLoader
  std::string spare_path{};  // where a dump file's snapshot is extracted; the caller removes it
  RecoverUntil until{};      // a directory whose data begins later has no state
};

/// Describes the directory, backup or dump file at `path`. Reads only the beginning of a backup.
///   errors  kInvalid  a directory contains no server data; and those of LoadSource
[[nodiscard]] Result<MergeSource> ExamineSource(Disk& disk, const std::string& path,
                                                const SourceSettings& settings);

/// Loads the state of `source` into the empty `keys`.
///   errors  those of SnapshotLoader, DumpLoader and ReadState
[[nodiscard]] Result<void> LoadSource(Disk& disk, const MergeSource& source, Keyspace& keys);

}  // namespace cloakroom
