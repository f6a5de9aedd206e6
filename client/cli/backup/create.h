#pragma once

#include <optional>
#include <string>

#include "client/cli/backup/catalog.h"
#include "client/link.h"

namespace cloakroom::backups {

/// Attempts to start a backup while another one is running. They add up to about an hour.
inline constexpr int kBusyAttempts = 240;

/// Progress callback. `done` is from 0 to 1, or nullopt while the backup is waiting.
using ShowProgress = FunctionRef<void(std::optional<double> done, const std::string& text)>;

/// Backs up the server at `endpoint`, or its whole cluster, into a new folder under `directory`.
/// Returns once the backup is durable. An error, SIGINT or SIGTERM leaves no files behind.
[[nodiscard]] Result<Backup> CreateBackup(Endpoint endpoint, const std::string& directory,
                                          TimeMs show_each_ms, ShowProgress show);

}  // namespace cloakroom::backups
