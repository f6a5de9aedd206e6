#pragma once

#include <optional>
#include <string>
#include <vector>

#include "redis_compat/config/settings.h"
#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/env/random.h"
#include "store/persistence/persistence.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Command-line requests that act on the data directory, before serving or instead of serving.
struct DataRequest {
  std::string restore;                    // a backup to restore; the directory must be empty
  std::string import_rdb;                 // a Redis RDB file to import
  std::string import_aof;                 // a Redis append-only file to import
  std::vector<std::string> recover_from;  // a cluster's data directories and backups to recover
  std::optional<bool> recover_partly;     // whether `recover_from` may lack some shards
  bool revokes_recovered = false;  // even the directories in `recover_from` lose their sessions
  RecoverUntil until;
  // Tools, which run instead of the server.
  std::string export_rdb;  // the RDB file to export to, as of `until` if that is set
  bool check_log = false;
  std::optional<uint64_t> truncate_log_at;
  std::vector<std::string> merge_backups;  // per-shard backups to merge
  std::string merge_into;                  // the output file for `merge_backups`

  [[nodiscard]] bool is_tool() const { return only_reads() || truncate_log_at.has_value(); }
  /// Whether the tool only reads the data directory, which may then be read-only.
  [[nodiscard]] bool only_reads() const {
    return !export_rdb.empty() || check_log || !merge_into.empty();
  }
};

/// The options with which `request` starts the server from an earlier state, or none.
///   restores_dump  whether it loads an RDB file that Cloakroom has written
[[nodiscard]] std::vector<std::string> RollbackOptions(const DataRequest& request,
                                                       const Settings& settings,
                                                       bool restores_dump);

/// Checks that the requests can be combined.
///   errors  kInvalid  two requests conflict, or one would have no effect
[[nodiscard]] Result<void> CheckDataRequest(const DataRequest& request);

/// Runs the requested tool, and prints its result to standard output.
///   errors  the tool failed, or found corruption
[[nodiscard]] Result<void> RunDataTool(Disk& disk, Clock& clock, Random& random,
                                       const Settings& settings, const DataRequest& request);

}  // namespace cloakroom
