#pragma once

#include <string>
#include <string_view>

#include "redis_compat/command/client_state.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Keeps a forwarded revocation of all sessions of `user` from running after its repetition. If
/// another revocation may have overtaken it, this appends a kConfirm to `out` and returns true. The
/// caller must then close the client.
///   cluster  nullptr: there is none
[[nodiscard]] bool AsksToConfirm(ClientState& client, const Shard& shard,
                                 const ClusterControl* cluster, std::string_view ns,
                                 std::string_view user, std::string& out);

}  // namespace cloakroom
