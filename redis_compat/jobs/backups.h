#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "redis_compat/clients/server_env.h"
#include "redis_compat/config/settings.h"
#include "redis_compat/jobs/backup_rotation.h"
#include "store/base/result.h"
#include "store/persistence/persistence.h"

namespace cloakroom {

/// BACKUP: has Persistence write backups into backup-dir, and removes older ones if KEEP says so.
class Backups {
 public:
  /// `directory` is absolute. Relative paths of `settings` begin there. `persistence` is nullptr if
  /// the server has none. `rotated` is called when the older backups of a job are gone.
  Backups(const ServerEnv& env, const Settings& settings, std::string directory,
          Persistence* persistence, std::function<void()> rotated);

  /// Begins a backup. See ServerControl::BeginBackup.
  [[nodiscard]] Result<uint64_t> Begin(std::string_view name, uint32_t keep);
  /// Begins to remove older backups, if the new one is safe now. Called when any job of Persistence
  /// has ended.
  void JobEnded();
  /// Whether a backup with KEEP is under way, or its older ones are being removed.
  [[nodiscard]] bool rotating() const { return rotation_ != nullptr && !rotation_->result(); }
  /// How a job of Persistence has ended, or nothing while it is under way. A backup with KEEP ends
  /// when its older ones are gone.
  [[nodiscard]] std::optional<Result<void>> JobResult(uint64_t job) const;

 private:
  ServerEnv env_;
  const Settings& settings_;
  const std::string directory_;
  Persistence* const persistence_;
  const std::function<void()> rotated_;
  std::unique_ptr<BackupRotation> rotation_;  // of the newest backup with KEEP
};

}  // namespace cloakroom
