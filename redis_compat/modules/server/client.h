#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "redis_compat/command/client_state.h"
#include "redis_compat/command/registry.h"
#include "store/base/result.h"

namespace cloakroom {

/// Shared by the families `connection` and `client`.

/// The subcommands of CLIENT.
[[nodiscard]] std::span<const CommandSpec> ClientSubcommands();

/// Sets the client's name. An empty name removes it. Only printable ASCII without blanks is
/// allowed.
[[nodiscard]] Result<void> SetClientName(ClientState& client, std::string_view name);

/// The canonical name of a client type: normal, master, replica or pubsub. nullopt if it is
/// unknown.
[[nodiscard]] std::optional<std::string_view> ClientType(std::string_view word);

/// CLIENT KILL, in its old and its new form.
Result<void> ClientKill(CommandContext& ctx, Args args, Reply& reply);

/// CLIENT TRACKING ON | OFF [options] -> OK.
Result<void> ClientTracking(CommandContext& ctx, Args args, Reply& reply);
/// CLIENT CACHING YES | NO -> OK.
Result<void> ClientCaching(CommandContext& ctx, Args args, Reply& reply);
/// CLIENT GETREDIR -> the id of REDIRECT, 0 without one, or -1 if tracking is off.
Result<void> ClientGetRedir(CommandContext& ctx, Args args, Reply& reply);
/// CLIENT TRACKINGINFO -> a map of flags, redirect and prefixes.
Result<void> ClientTrackingInfo(CommandContext& ctx, Args args, Reply& reply);

}  // namespace cloakroom
