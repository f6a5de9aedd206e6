#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "store/base/result.h"
#include "store/base/text/dated_name.h"
#include "store/env/disk.h"

namespace cloakroom {

/// Removes old backups for BACKUP ... KEEP, once the new one is safe. A backup's age comes from the
/// time in its name. Removes only regular files that match the pattern, and never one with data
/// that the server has lost.
class BackupRotation {
 public:
  struct Plan {
    std::string path;  // path of the new backup
    DatedName pattern;
    uint32_t keep = 1;  // how many backups to keep, the new one included
  };
  /// `done` is called once: when the last old backup is removed, or with the first error.
  BackupRotation(Disk& disk, Plan plan, std::function<void(const Result<void>& result)> done)
      : disk_(disk), plan_(std::move(plan)), done_(std::move(done)) {}

  /// Removes the old backups if the new one was `saved`. Called once.
  void OnBackupEnded(const Result<void>& saved);

 private:
  [[nodiscard]] Result<void> FindOld();
  void RemoveNext();
  void End(Result<void> result);

  Disk& disk_;
  const Plan plan_;
  const std::function<void(const Result<void>& result)> done_;
  std::vector<std::string> old_;  // paths, the oldest last
};

}  // namespace cloakroom
