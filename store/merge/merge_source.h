#pragma once

#include <cstdint>
#include <string>

#include "store/base/result.h"
#include "store/cluster/topology/topology_document.h"
#include "store/env/disk.h"
#include "store/image/image_format.h"
#include "store/keyspace/keyspace.h"

namespace cloakroom {

/// What a data directory or a backup has.
struct MergeSource {
  std::string path;
  bool is_directory = false;
  std::string log_directory{};           // empty: there is no log
  bool has_state = true;                 // false: a witness, a spare, or a node in a full sync
  ImageHeader end{};                     // where the state ends
  TopologyDocumentPtr origin = nullptr;  // see Keyspace::origin
  TopologyDocumentPtr vote = nullptr;    // the newest that the node of a directory knew
  NodeId node = kNoNode;

  /// The wall clock at the end of the state.
  [[nodiscard]] TimeMs wall_ms() const { return end.time_ms + end.ahead_ms; }
};

/// The settings of a server that matter for reading its data.
struct SourceSettings {
  uint32_t databases = 16;
  std::string log_name = "appendonlydir";
};

/// Describes the directory or backup at `path`. Loads all of a directory for that, and only the
/// beginning of a backup.
///   errors  kInvalid  a directory has nothing of a server; and those of LoadSource
[[nodiscard]] Result<MergeSource> ExamineSource(Disk& disk, const std::string& path,
                                                const SourceSettings& settings);

/// Loads the state of `source` into the empty `keys`.
///   errors  those of ImageLoader and ReadState
[[nodiscard]] Result<void> LoadSource(Disk& disk, const MergeSource& source, Keyspace& keys);

}  // namespace cloakroom
