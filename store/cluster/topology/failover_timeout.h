#pragma once

#include <algorithm>
#include <charconv>
#include <string>
#include <string_view>

#include "store/base/time.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// The setting for how many milliseconds a primary must be unreachable before it is replaced.
inline constexpr std::string_view kFailoverTimeoutSetting = "failover-timeout";
inline constexpr TimeMs kFailoverTimeoutMinMs = 500;  // also the default
inline constexpr TimeMs kFailoverTimeoutMaxMs = 60'000;

[[nodiscard]] inline TimeMs FailoverTimeoutMs(const Topology& topology) {
  const auto found = topology.settings.find(std::string(kFailoverTimeoutSetting));
  TimeMs timeout_ms = 0;
  if (found != topology.settings.end())
    std::from_chars(found->second.data(), found->second.data() + found->second.size(), timeout_ms);
  return std::clamp(timeout_ms, kFailoverTimeoutMinMs, kFailoverTimeoutMaxMs);
}

}  // namespace cloakroom
