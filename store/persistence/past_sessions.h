#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/keyspace/keyspace.h"
#include "store/op/op.h"
#include "store/op/write_batch.h"
#include "store/snapshot/recovery.h"

namespace cloakroom {

// A *past* state is one that may lack confirmed logouts. It comes back without its sessions, unless
// PersistenceOptions::restore_revoked is off. Every backup is a past state. A data directory holds
// one while it has the marker file `may-lack-logouts`.

/// Creates or removes the marker, durably. Blocks.
[[nodiscard]] Result<void> SetPastMark(Disk& disk, const std::string& directory, bool is_past);
[[nodiscard]] Result<bool> HasPastMark(Disk& disk, const std::string& directory);

/// Whether `directory` has a snapshot, but none of the files that a server writes beside one.
/// The lock file is not considered, because the caller may have just created it.
[[nodiscard]] Result<bool> HasLoneSnapshot(Disk& disk, const std::string& directory,
                                           const std::string& log_directory);
/// Whether the newest segment or snapshot is missing (see LacksNewestState), or a snapshot was
/// copied into a directory that no server has used.
[[nodiscard]] Result<bool> LacksFiles(Disk& disk, const std::string& directory,
                                      const std::string& log_directory, const Recovery& recovery);

/// Adds the revocation of the sessions of all namespaces to `batch`. Returns their number.
uint64_t RevokePastSessions(const Keyspace& keys, TimeMs now, WriteBatch& batch);
/// Applies that revocation as of `at`, without a log record.
uint64_t EndPastSessions(Keyspace& keys, const RecordHeader& at);

/// Logs that `count` sessions were left out.
///   cause     why the state may lack logouts
///   way_back  where the sessions still are, for how long, and how to get them back
void LogSessionsLeftOut(uint64_t count, std::string_view cause, std::string_view way_back);
/// The `way_back` for a start from `inputs`, which the server only reads.
[[nodiscard]] std::string WayBackThrough(const std::vector<std::string>& inputs);
/// Logs that a past state keeps its sessions, as the operator has asked.
void LogSessionsKept(std::string_view cause);

}  // namespace cloakroom
