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

/// What the command line asks to do with the data directory, before serving or instead of it.
struct DataRequest {
  std::string restore;                    // a backup to begin with; the directory must be empty
  std::optional<bool> restore_revoked;    // whether the sessions of the backup are ended
  std::string import_rdb;                 // a dump file of a Redis to begin with
  std::string import_aof;                 // an append-only file of a Redis to begin with
  std::vector<std::string> recover_from;  // directories and backups of a cluster to begin with
  std::optional<bool> recover_partly;     // whether shards may be missing among them
  RecoverUntil until;
  // Tools, which run instead of the server.
  std::string export_rdb;  // writes the state, as of `until` if it is set, to a dump file
  bool check_log = false;
  std::optional<uint64_t> truncate_log_at;
  std::vector<std::string> merge_backups;  // makes one of the backups of several shards,
  std::string merge_into;                  // in this file

  [[nodiscard]] bool is_tool() const { return only_reads() || truncate_log_at.has_value(); }
  /// Whether the tool changes nothing in the data directory. Then the directory may be read-only.
  [[nodiscard]] bool only_reads() const {
    return !export_rdb.empty() || check_log || !merge_into.empty();
  }
};

/// Checks that the requests can be combined.
///   errors  kInvalid  two requests exclude each other, or one would have no effect
[[nodiscard]] Result<void> CheckDataRequest(const DataRequest& request);

/// Runs the tool that `request` asks for. Prints its result to standard output.
///   errors  those of the tool, and damage that it has found
[[nodiscard]] Result<void> RunDataTool(Disk& disk, Clock& clock, Random& random,
                                       const Settings& settings, const DataRequest& request);

}  // namespace cloakroom
