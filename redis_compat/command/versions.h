#pragma once

#include <string_view>

#include "store/base/double_text.h"
#include "store/base/version.h"

namespace cloakroom {

/// The Redis version that HELLO, INFO and scripts report. Clients choose features by it.
inline constexpr std::string_view kRedisVersion = "7.4.7";
/// The version that `redis-version 7.0` reports instead, as Cloakroom did up to 0.4.0.
inline constexpr std::string_view kOldRedisVersion = "7.0.15";

/// How replies show doubles in the reported `redis_version`.
[[nodiscard]] constexpr DoubleStyle DoubleStyleOf(std::string_view redis_version) {
  return redis_version == kOldRedisVersion ? DoubleStyle::k17Digits : DoubleStyle::kShort;
}

}  // namespace cloakroom
