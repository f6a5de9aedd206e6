#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "redis_compat/command/args.h"
#include "redis_compat/command/client_state.h"
#include "redis_compat/command/registry.h"
#include "store/base/result.h"

namespace cloakroom {

class ClusterControl;

/// Where the first key of a command is among its words. 0: it has none.
[[nodiscard]] size_t FirstKeyAt(const CommandSpec& spec, Args args);

/// The error MOVED, by which a node that is not the primary sends a cluster-aware client to the one
/// that is. Without a primary the error is CLUSTERDOWN. No value: this node may execute the
/// command, because it has no key, or because it reads and the client has said READONLY.
[[nodiscard]] std::optional<Error> Redirection(const ClientState& client, Args args,
                                               const CommandSpec& spec,
                                               const ClusterControl& cluster);

/// The error MOVED for a slot, or CLUSTERDOWN if no other node can serve it.
[[nodiscard]] Error MovedTo(const ClientState& client, uint32_t slot,
                            const ClusterControl& cluster);

}  // namespace cloakroom
