#pragma once

#include <cstdint>

#include "store/base/result.h"

namespace cloakroom {

/// Reads a state from elsewhere, such as a dump file, into an empty shard. A start of the server
/// uses it, in slices. The calls block while they read files.
class StateImport {
 public:
  virtual ~StateImport() = default;

  /// Opens what there is to read.
  [[nodiscard]] virtual Result<void> Open() = 0;
  /// Reads about `bytes` more. False: everything is read.
  ///   errors  name the file at fault; what was read by then is no complete state
  [[nodiscard]] virtual Result<bool> Step(uint64_t bytes) = 0;

  struct Progress {
    uint64_t read_bytes = 0;
    uint64_t size_bytes = 0;
    uint64_t keys = 0;          // that were imported
    uint64_t expired_keys = 0;  // that were left out, because they had expired
  };
  [[nodiscard]] virtual Progress progress() const = 0;
};

}  // namespace cloakroom
