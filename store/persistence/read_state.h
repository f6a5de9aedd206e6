#pragma once

#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/keyspace/keyspace.h"
#include "store/shard/store_clock.h"
#include "store/snapshot/recover_until.h"

namespace cloakroom {

/// Where a state on disk ends.
struct StateEnd {
  RecordHeader newest;  // sequence 0: there is no state
  StoreClock::State clock;
  bool has_later = false;  // there are records or images after `until`
};

/// Loads the state of a data directory into the empty `keys`, for a tool. Changes nothing on disk.
/// Blocks.
///   errors  those of Recovery, ClockFile::Load and FitsDatabases
[[nodiscard]] Result<StateEnd> ReadState(Disk& disk, const std::string& directory,
                                         const std::string& log_directory,
                                         const RecoverUntil& until, Keyspace& keys);

}  // namespace cloakroom
