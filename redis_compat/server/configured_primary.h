#pragma once

#include <optional>
#include <string>

#include "store/base/result.h"
#include "store/env/network.h"

namespace cloakroom {

/// The `replicaof` option that the next start would read from the configuration file at `path` and
/// its includes. No value if they have none. Blocks.
///   errors  a file cannot be read, or the option is malformed
[[nodiscard]] Result<std::optional<PeerAddress>> ReadConfiguredPrimary(const std::string& path);

}  // namespace cloakroom
