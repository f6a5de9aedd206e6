#pragma once

#include <string>

#include "store/base/time.h"

namespace cloakroom {

/// Formats a Unix time in the local time zone: "2026-12-20 12:44:29 CET".
[[nodiscard]] std::string DescribeDate(TimeMs at);

/// Formats `at` relative to `now`, rounded: "just now", "5 min ago", "in 30 days".
[[nodiscard]] std::string DescribeDistance(TimeMs at, TimeMs now);

}  // namespace cloakroom
