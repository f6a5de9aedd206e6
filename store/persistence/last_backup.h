#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "store/base/time.h"
#include "store/env/clock.h"
#include "store/persistence/persistence_options.h"
#include "store/persistence/state_file.h"

namespace cloakroom {

/// The time of the last complete backup. The file `last-backup` keeps it across restarts. It only
/// serves monitoring, so a missing or damaged file means "never", and a failed write is logged.
class LastBackup {
 public:
  LastBackup(Clock& clock, Disk& disk, const PersistenceOptions& options)
      : clock_(clock), disk_(disk), options_(options) {}

  /// Reads the file. Blocks.
  void Load();
  /// Unix time; 0: never.
  [[nodiscard]] TimeMs time_ms() const { return time_ms_; }
  /// Sets the time. Calls `done` when the write has ended, or at once without persistence.
  void Set(TimeMs time_ms, std::function<void()> done);
  /// Adopts the time that a primary or replica reports, if it is newer and not in the future.
  void Merge(TimeMs time_ms);

 private:
  [[nodiscard]] StateFile File() const;
  void Save();

  Clock& clock_;
  Disk& disk_;
  const PersistenceOptions& options_;
  TimeMs time_ms_ = 0;
  std::shared_ptr<StateFile::Saving> saving_;
  std::vector<std::function<void()>> waiting_;  // for `saving_`
};

}  // namespace cloakroom
