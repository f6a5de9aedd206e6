#pragma once

#include <string_view>

#include "redis_compat/command/context.h"
#include "store/base/result.h"
#include "store/operations/sessions/token.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

// A namespace belongs to one database, so that two sites do not share their logins by accident.

/// Fails with WRONGDB if the sessions of `ns` belong to another database than the client's. May
/// suspend the command while shards agree on the binding.
[[nodiscard]] Result<void> CheckDatabase(CommandContext& ctx, std::string_view ns);
/// Checks the namespace that the command has named, or else that of the token's session.
[[nodiscard]] Result<void> CheckDatabase(CommandContext& ctx, const PresentedToken& token);

/// Binds the namespace in argument 1 to the client's database, if it is new. Call it once the batch
/// stores a session there. With several shards, it suspends the command or holds its reply.
[[nodiscard]] Result<void> BindAtFirstSession(CommandContext& ctx, Args args);

/// Whether all nodes can read bindings, and the rest of Feature::kBindings.
[[nodiscard]] bool MayRecordBindings(const CommandContext& ctx);
/// Call it before the batch creates `ns` without a session, so that `ns` still counts as new.
void ExpectNamespace(CommandContext& ctx, std::string_view ns);

}  // namespace cloakroom
