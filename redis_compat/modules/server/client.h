#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "redis_compat/command/client_state.h"
#include "redis_compat/command/registry.h"
#include "store/base/result.h"

namespace cloakroom {

[[nodiscard]] std::span<const CommandSpec> ClientSubcommands();

/// Sets the client's name, or clears it if empty. Only printable ASCII without spaces is allowed.
[[nodiscard]] Result<void> SetClientName(ClientState& client, std::string_view name);

/// The canonical name of a client type (normal, master, replica or pubsub), or nullopt if unknown.
[[nodiscard]] std::optional<std::string_view> ClientType(std::string_view arg);

/// CLIENT KILL, with either an address or filters.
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
