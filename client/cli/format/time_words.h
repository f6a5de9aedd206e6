#pragma once

#include <string>

#include "store/base/time.h"

namespace cloakroom {

/// A unix time in the zone of this process: "2026-12-20 12:44:29 CET".
[[nodiscard]] std::string DateInWords(TimeMs at);

/// How far `at` is from `now`, rounded: "just now", "5 min ago", "in 30 days".
[[nodiscard]] std::string DistanceInWords(TimeMs at, TimeMs now);

}  // namespace cloakroom
