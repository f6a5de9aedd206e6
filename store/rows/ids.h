#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/env/random.h"
#include "store/rows/row_key.h"

namespace cloakroom {

/// The maximum value of a sequence: JavaScript's Number.MAX_SAFE_INTEGER.
inline constexpr int64_t kIdMax = (int64_t{1} << 53) - 1;

[[nodiscard]] inline RowKey SequenceKey(std::string_view name) {
  return RowKey::In(kSequencesDb, SlotOf(name), name);
}

/// Issues the next `count` values of a sequence, all above `above`.
///   count, above  0 to kIdMax
///   returns       the first of them
///   errors        kOutOfRange  the last would be above kIdMax
[[nodiscard]] Result<int64_t> TakeIds(const Keyspace& keys, std::string_view sequence,
                                      int64_t count, int64_t above, WriteBatch& batch);

/// Raises the last value of a sequence to at least `last`, which is at most kIdMax.
void SkipIds(const Keyspace& keys, std::string_view sequence, int64_t last, WriteBatch& batch);

/// Generates version 7 UUIDs (RFC 9562) that increase even if the clock goes back:
///
///   unix milliseconds (48 bits) | 7 | counter (12) | variant | counter (30) | random (32)
///
/// The counter begins at a random number in each millisecond.
class UuidMaker {
 public:
  [[nodiscard]] std::string Next(TimeMs wall, Random& random);

 private:
  TimeMs wall_ = -1;
  uint64_t counter_ = 0;
};

}  // namespace cloakroom
