#pragma once

#include <string>
#include <string_view>

#include "redis_compat/command/client_state.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Keeps a delayed, forwarded revocation of all of `user`'s sessions from running after its own
/// retry. If another revocation may have overtaken it, this appends kConfirm to `out` and returns
/// true. The caller must then close the client.
[[nodiscard]] bool AsksToConfirm(ClientState& client, const Shard& shard, std::string_view ns,
                                 std::string_view user, std::string& out);

}  // namespace cloakroom
