#pragma once

#include <optional>
#include <string>

#include "client/cli/backup/catalog.h"
#include "client/link.h"

namespace cloakroom::backups {

/// How often a snapshot is requested while another one is running: for about an hour.
inline constexpr int kBusyAttempts = 240;

/// `done` is from 0 to 1, or has no value while the backup waits.
using ShowProgress = FunctionRef<void(std::optional<double> done, const std::string& text)>;

/// Fetches a snapshot of the server at `endpoint`, or of its cluster, into a new folder of
/// `directory`. Returns when that is durable. After an error, SIGINT or SIGTERM, nothing is left.
[[nodiscard]] Result<Backup> CreateBackup(Endpoint endpoint, const std::string& directory,
                                          TimeMs show_each_ms, ShowProgress show);

}  // namespace cloakroom::backups
