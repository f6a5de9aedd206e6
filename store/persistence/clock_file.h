#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/persistence/state_file.h"
#include "store/shard/store_clock.h"

namespace cloakroom {

/// The `clock` file in the data directory. It lets a restart resume store time, and maps records to
/// wall-clock times.
class ClockFile {
 public:
  ClockFile(Clock& clock, Disk& disk, std::string directory)
      : clock_(clock), disk_(disk), directory_(std::move(directory)) {}

  /// Reads the file. A missing or damaged file yields no offsets, and damage is logged. Blocks.
  ///   errors  kUnavailable  written by a newer version; also disk errors
  [[nodiscard]] static Result<StoreClock::State> Load(Disk& disk, const std::string& directory);
  /// Writes the file. Blocks.
  [[nodiscard]] Result<void> SaveNow(const StoreClock& time);
  /// Writes the file in the background if the state has changed. Call every iteration.
  void SaveIfChanged(const StoreClock& time);

 private:
  Clock& clock_;
  Disk& disk_;
  const std::string directory_;
  uint64_t kept_ = 0;                          // the last saved StoreClock::version
  std::shared_ptr<StateFile::Saving> saving_;  // the running write
  int64_t not_before_us_ = 0;                  // earliest retry after a failed write
};

/// Exposed for tests.
[[nodiscard]] std::string EncodeClock(const StoreClock::State& kept);
///   errors  kDamaged
[[nodiscard]] Result<StoreClock::State> DecodeClock(std::string_view contents);

}  // namespace cloakroom
