#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "store/base/result.h"
#include "store/base/time.h"

namespace cloakroom {

/// The point at which a recovery stops. By default it recovers everything.
struct RecoverUntil {
  std::optional<uint64_t> sequence;  // the last record that is kept
  std::optional<TimeMs> time_ms;     // no record with a later time is kept
};

/// Parses a time ("1795481431278", "2026-11-25 10:30:00") or a sequence number (below 10^12). A
/// date is in UTC, and may include a T, milliseconds and a Z.
[[nodiscard]] Result<RecoverUntil> ParseRecoverUntil(const std::string& text);

}  // namespace cloakroom
