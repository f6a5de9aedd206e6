#pragma once

#include <functional>

#include "store/env/network.h"
#include "store/uv/uv_loop.h"
#include "store/uv/uv_resolver.h"

namespace cloakroom {

/// Implements UvNetwork::Connect. Tries all addresses of a host and keeps the first that connects.
[[nodiscard]] ConnectingPtr ConnectToPeer(UvLoop& loop, UvResolver& resolver,
                                          const PeerAddress& peer,
                                          std::function<void(Result<StreamPtr>)> done);

}  // namespace cloakroom
