#pragma once

#include <string>

#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/dispatcher.h"

namespace cloakroom {

/// Empty: the disk is neither hung nor full.
[[nodiscard]] std::string DescribeDiskFault(const DiskStatus& status);

/// Why clients would not be served now, or a node of a cluster is not in step. Empty: it is ready.
[[nodiscard]] std::string WhyNotReady(ServerControl& server, Dispatcher& dispatcher);

}  // namespace cloakroom
