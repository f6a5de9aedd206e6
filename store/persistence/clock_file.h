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

/// The file `clock` beside the images. A start needs it to continue store time, and to know at
/// which wall clock time the records were made.
class ClockFile {
 public:
  ClockFile(Clock& clock, Disk& disk, std::string directory)
      : clock_(clock), disk_(disk), directory_(std::move(directory)) {}

  /// Reads the file. Without a file there are no offsets. The same holds for a damaged file, which
  /// is logged. Blocks.
  ///   errors  kUnavailable  a newer build has written it; and those of the disk
  [[nodiscard]] static Result<StoreClock::State> Load(Disk& disk, const std::string& directory);
  /// Writes the file. Blocks.
  [[nodiscard]] Result<void> SaveNow(const StoreClock& time);
  /// Writes the file in the background if anything has changed. Call it each turn.
  void SaveIfChanged(const StoreClock& time);

 private:
  Clock& clock_;
  Disk& disk_;
  const std::string directory_;
  uint64_t kept_ = 0;                          // StoreClock::version
  std::shared_ptr<StateFile::Saving> saving_;  // until it is done
  int64_t not_before_us_ = 0;  // no write before this, because the last one has failed
};

/// The contents of the file, for tests.
[[nodiscard]] std::string EncodeClock(const StoreClock::State& kept);
///   errors  kDamaged
[[nodiscard]] Result<StoreClock::State> DecodeClock(std::string_view contents);

}  // namespace cloakroom
