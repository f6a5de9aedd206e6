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

/// The index of the command's first key argument, or 0 if it has none.
[[nodiscard]] size_t FirstKeyAt(const CommandSpec& spec, Args args);

/// Whether the command reads or changes sessions.
[[nodiscard]] inline bool UsesSessions(const CommandSpec& spec) {
  return spec.group == "session" && NeedsPrimary(spec);
}

/// Whether the command is SESSION.GET, which a replica may answer under a read lease.
[[nodiscard]] inline bool IsSessionGet(const CommandSpec& spec) {
  return spec.name == "session.get";
}

/// Whether this replica may answer the command for a client that accepts slightly old data. That
/// holds for reads of keys and rows, but never for sessions.
[[nodiscard]] bool AllowsStaleRead(const CommandSpec& spec, Args args, const Registry& registry,
                                   ClusterControl& cluster);

/// The MOVED error that redirects a cluster-aware client from a replica to its primary, or
/// CLUSTERDOWN if there is no primary. No value: this node may execute the command, because it has
/// no key, or because the client has sent READONLY and AllowsStaleRead holds.
[[nodiscard]] std::optional<Error> Redirection(const ClientState& client, Args args,
                                               const CommandSpec& spec, const Registry& registry,
                                               ClusterControl& cluster);

/// The MOVED error for a slot, or CLUSTERDOWN if no other node can serve it.
[[nodiscard]] Error MovedTo(const ClientState& client, uint32_t slot,
                            const ClusterControl& cluster);

}  // namespace cloakroom
