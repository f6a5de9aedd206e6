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

namespace cloakroom {

// A *past* state is one that may lack confirmed logouts. It comes back without its sessions, unless
// PersistenceOptions::restore_revoked is off. Every backup is a past state. A data directory holds
// one while it has the marker file `may-lack-logouts`.

/// Creates or removes the marker, durably. Blocks.
[[nodiscard]] Result<void> SetPastMark(Disk& disk, const std::string& directory, bool is_past);
[[nodiscard]] Result<bool> HasPastMark(Disk& disk, const std::string& directory);

/// Creates or removes the marker file `log-in-use`, which says that the snapshots alone are not the
/// newest state. Blocks.
[[nodiscard]] Result<void> SetLogMark(Disk& disk, const std::string& directory, bool has_log);
/// Whether the log was deleted, or a snapshot was copied here without the server's other files.
///   is_lock_new  this process has created the lock file, so that shows no earlier use
[[nodiscard]] Result<bool> HasSnapshotWithoutItsLog(Disk& disk, const std::string& directory,
                                                    const std::string& log_directory,
                                                    bool is_lock_new = false);

/// The backup in the data directory that keeps a past state with its sessions.
inline constexpr std::string_view kWithSessionsName = "with-sessions.img";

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
