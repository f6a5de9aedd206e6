#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "store/base/dated_name.h"
#include "store/base/result.h"
#include "store/env/disk.h"

namespace cloakroom {

/// Removes old backups for BACKUP ... KEEP, when the new one is safe. The age of a backup is the
/// time in its name. It removes only regular files whose names fit the pattern.
class BackupRotation {
 public:
  struct Plan {
    uint64_t job = 0;  // number of the job that makes the new backup
    std::string path;  // path of the new backup
    DatedName pattern;
    uint32_t keep = 1;  // how many backups to keep, the new one included
  };
  /// `done` is called on the loop when the last old backup is removed, or after an error.
  BackupRotation(Disk& disk, Plan plan, std::function<void()> done)
      : disk_(disk), plan_(std::move(plan)), done_(std::move(done)) {}

  [[nodiscard]] uint64_t job() const { return plan_.job; }
  /// Removes the old backups if the new one is `safe`. Called once, when its job has ended.
  void JobEnded(bool safe);
  /// Whether JobEnded was called.
  [[nodiscard]] bool began() const { return began_; }
  /// The result of the removal, or nullopt while it is under way.
  [[nodiscard]] const std::optional<Result<void>>& result() const { return result_; }

 private:
  [[nodiscard]] Result<void> FindOld();
  void RemoveNext();
  void End(Result<void> result);

  Disk& disk_;
  const Plan plan_;
  const std::function<void()> done_;
  bool began_ = false;
  std::vector<std::string> old_;  // paths, the oldest last
  std::optional<Result<void>> result_;
};

}  // namespace cloakroom
