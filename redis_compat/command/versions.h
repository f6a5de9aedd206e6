#pragma once

#include <string_view>

#include "store/base/version.h"

namespace cloakroom {

/// The Redis version that HELLO, INFO and scripts report. Clients choose features by it.
inline constexpr std::string_view kRedisVersion = "7.4.7";
/// The version that `redis-version 7.0` reports instead, as Cloakroom did up to 0.4.0.
inline constexpr std::string_view kOldRedisVersion = "7.0.15";

}  // namespace cloakroom
