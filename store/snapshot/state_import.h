#pragma once

#include <cstdint>

#include "store/base/result.h"

namespace cloakroom {

/// Imports external data, such as an RDB file, into an empty shard at startup. Works in steps,
/// which block on file reads.
class StateImport {
 public:
  virtual ~StateImport() = default;

  [[nodiscard]] virtual Result<void> Open() = 0;
  /// Imports about `bytes` more, and returns false when done. An error names the offending file and
  /// leaves the state incomplete.
  [[nodiscard]] virtual Result<bool> Step(uint64_t bytes) = 0;

  struct Progress {
    uint64_t read_bytes = 0;
    uint64_t size_bytes = 0;
    uint64_t keys = 0;          // imported
    uint64_t expired_keys = 0;  // skipped because they had expired
  };
  [[nodiscard]] virtual Progress progress() const = 0;
};

}  // namespace cloakroom
