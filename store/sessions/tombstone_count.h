#pragma once

#include <cstdint>
#include <map>

#include "store/base/time.h"

namespace cloakroom {

/// Counts tombstones by when they end, because a tombstone does not know its namespace. Each counts
/// for up to a sixteenth longer than it lasts, so the memory does not grow with their number.
class TombstoneCount {
 public:
  void Add(uint64_t count, TimeMs until, TimeMs now);
  /// How many have not ended by `now`, which never goes back.
  [[nodiscard]] uint64_t At(TimeMs now);

 private:
  std::map<TimeMs, uint64_t> by_end_;
  uint64_t total_ = 0;
};

}  // namespace cloakroom
