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

/// Reads a time or a sequence number. "1795481431278" and "2026-11-25 10:30:00" are times. The
/// second form is UTC, and may have a T, milliseconds and a Z. Numbers below 10^12 are sequence
/// numbers.
[[nodiscard]] Result<RecoverUntil> ParseRecoverUntil(const std::string& text);

}  // namespace cloakroom
