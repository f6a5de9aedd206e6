#pragma once

#include <functional>
#include <vector>

#include "redis_compat/clients/server_tls.h"
#include "redis_compat/config/settings.h"
#include "store/base/result.h"
#include "store/env/network.h"

namespace cloakroom {

/// Listens at `port` on each address of `bind`, and adds the listeners to `listeners`.
///   errors  an address cannot be listened on
[[nodiscard]] Result<void> ListenAt(Network& network, const Settings& settings, uint16_t port,
                                    PortSpeech speech,
                                    const std::function<void(StreamPtr stream)>& accepted,
                                    std::vector<ListenerPtr>& listeners);

/// Listens at `port` on each address of `bind`, and at `unixsocket`.
///   accepted  gets each new connection
///   errors    an address cannot be listened on
[[nodiscard]] Result<std::vector<ListenerPtr>> OpenListeners(
    Network& network, const Settings& settings,
    const std::function<void(StreamPtr stream)>& accepted);

/// Warns if other machines can connect. For a server whose default user needs no password.
void WarnWithoutPassword(const Settings& settings);

}  // namespace cloakroom
