#pragma once

#include <string>

#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/dispatcher.h"

namespace cloakroom {

/// Describes a hung or full disk. Returns an empty string otherwise.
[[nodiscard]] std::string DescribeDiskFault(const DiskStatus& status);

/// Returns why the server is not serving clients or, in a cluster, not in sync. Empty if ready.
[[nodiscard]] std::string WhyNotReady(ServerControl& server, Dispatcher& dispatcher);

}  // namespace cloakroom
