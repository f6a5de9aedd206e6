#pragma once

#include <string>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/config/settings.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/connections/waiters.h"
#include "redis_compat/jobs/backup/backup_message.h"
#include "store/persistence/persistence.h"

namespace cloakroom {

/// The parts of a server that cluster backups use.
struct BackupContext {
  ServerEnv env;
  const Settings& settings;
  Shard& shard;
  Persistence* persistence;  // nullptr: there is none
  JobTable& jobs;
  Waiters& waiters;
  /// Checks the name of a backup file, and returns its path.
  std::function<Result<std::string>(std::string_view name)> prepare_file;
  const ClusterControl* cluster = nullptr;  // nullptr: a standalone server
  std::function<bool()> log_claims{};       // in a cluster: UniqueClaims::LogOpenClaims
  SendBackupMessage send{};

  [[nodiscard]] int64_t NowUs() const { return env.clock.MonotonicUs(); }
  [[nodiscard]] const Topology* topology() const {
    return cluster == nullptr ? nullptr : cluster->topology();
  }
  [[nodiscard]] uint64_t version() const { return topology() == nullptr ? 0 : topology()->version; }
};

}  // namespace cloakroom
