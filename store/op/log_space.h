#pragma once

#include <cstdint>

namespace cloakroom {

/// Whether the log has space for a record.
enum class LogSpace : uint8_t {
  kYes,
  kLater,  // space is being reserved; retry after GroupCommit next reports a change
  kNo,     // no space, and none can be reserved
};

}  // namespace cloakroom
