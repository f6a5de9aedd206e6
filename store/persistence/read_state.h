#pragma once

#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/keyspace/keyspace.h"
#include "store/shard/store_clock.h"
#include "store/snapshot/recover_until.h"

namespace cloakroom {

/// Describes the state that ReadState loaded.
struct StateEnd {
  RecordHeader newest;  // sequence 0: there is no state
  StoreClock::State clock;
  bool has_later = false;  // there are records or snapshots after `until`
  bool is_past = false;    // the newest state may lack confirmed logouts: see past_sessions.h
};

/// Loads a data directory into the empty `keys`, for tools. Blocking and read-only.
///   errors  see Recovery, ClockFile::Load and FitsDatabases
[[nodiscard]] Result<StateEnd> ReadState(Disk& disk, const std::string& directory,
                                         const std::string& log_directory,
                                         const RecoverUntil& until, Keyspace& keys);

}  // namespace cloakroom
