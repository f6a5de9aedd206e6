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
#include "store/snapshot/image_format.h"
#include "store/snapshot/recover_until.h"

namespace cloakroom {

/// What a dump file of Redis tells of its origin. It names neither its shard nor its slots.
struct DumpFacts {
  std::string history;  // the replication id, which a primary shares with its replicas; or empty
  int64_t offset = 0;   // in that history
  uint64_t keys = 0;
  SlotSet slots{};            // that have a key
  std::set<uint64_t> sample;  // the least hashes of its keys
  bool skips_other_types = false;
};

/// What a data directory, a backup or a dump file has.
struct MergeSource {
  std::string path;
  bool is_directory = false;
  std::string log_directory{};           // empty: there is no log
  bool has_state = true;                 // false: a witness, a spare, or a node in a full sync
  ImageHeader end{};                     // where the state ends
  TopologyDocumentPtr origin = nullptr;  // see Keyspace::origin
  TopologyDocumentPtr vote = nullptr;    // the newest that the node of a directory knew
  NodeId node = kNoNode;
  std::shared_ptr<const DumpFacts> dump = nullptr;  // nullptr: it is no dump file of Redis
  std::string image{};   // of a dump file that holds a backup, where that was copied to
  RecoverUntil until{};  // how far the log of a directory is read

  /// The wall clock at the end of the state.
  [[nodiscard]] TimeMs wall_ms() const { return end.time_ms + end.ahead_ms; }
};

/// The settings of a server that matter for reading its data.
struct SourceSettings {
  uint32_t databases = 16;
  std::string log_name = "appendonlydir";
  bool skips_other_types = false;  // see DumpLoader
  std::string spare_path{};  // where the image in a dump file is copied to; the caller removes it
  RecoverUntil until{};      // a directory that does not reach back so far has no state
};

/// Describes the directory, backup or dump file at `path`. Of a backup it reads only the beginning.
///   errors  kInvalid  a directory has nothing of a server; and those of LoadSource
[[nodiscard]] Result<MergeSource> ExamineSource(Disk& disk, const std::string& path,
                                                const SourceSettings& settings);

/// Loads the state of `source` into the empty `keys`.
///   errors  those of ImageLoader, DumpLoader and ReadState
[[nodiscard]] Result<void> LoadSource(Disk& disk, const MergeSource& source, Keyspace& keys);

}  // namespace cloakroom
