#pragma once

#include <vector>

#include "redis_compat/command/server_control.h"
#include "store/sessions/namespaces.h"

namespace cloakroom {

/// The warnings about unbound namespaces that two databases use, and about logins that exceed a
/// chosen timeout. There is at most one of each kind, which names the first namespace.
[[nodiscard]] std::vector<ServerWarning> NamespaceWarnings(const Namespaces& namespaces);

}  // namespace cloakroom
