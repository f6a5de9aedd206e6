#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>

#include "store/base/time.h"

namespace cloakroom {

/// When idle values are compressed. None of it is part of the state.
struct CompressOptions {
  /// For how long nobody must have used an entry. No value: nothing is compressed.
  std::optional<TimeMs> idle_ms;
  /// With so many idle values, a namespace or key prefix is a kind and can get a dictionary.
  uint32_t samples_min = 64;
  /// The memory into which the tables must fit. 0: any. A small one also limits how much memory
  /// dictionaries and samples take.
  size_t table_bytes_max = 0;
  /// Runs its argument on another thread. Empty: dictionaries are learned on the caller's.
  std::function<void(std::function<void()>)> offload;
};

}  // namespace cloakroom
