#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>

#include "store/base/time.h"

namespace cloakroom {

/// Settings for compressing idle values. They are local, and not part of the replicated state.
struct CompressOptions {
  /// How long an entry must be unused before it is compressed. nullopt disables compression.
  std::optional<TimeMs> idle_ms;
  /// The number of idle values that a namespace or key prefix needs for its own dictionary.
  uint32_t samples_min = 64;
  /// The memory limit of the tables, or 0 for none. A small limit also bounds the memory of
  /// dictionaries and samples.
  size_t table_bytes_max = 0;
  /// Runs its argument on another thread. If empty, dictionaries are trained on the caller's.
  std::function<void(std::function<void()>)> offload;
};

}  // namespace cloakroom
