#pragma once

#include <span>

#include "redis_compat/command/registry.h"

namespace cloakroom {

/// Subcommand tables that are defined outside server.cc.
[[nodiscard]] std::span<const CommandSpec> ConfigSubcommands();
[[nodiscard]] std::span<const CommandSpec> SlowLogSubcommands();
[[nodiscard]] std::span<const CommandSpec> SnapshotSubcommands();

/// BACKUP name CLUSTER -> a line for each shard, when all files are durable.
Result<void> BackupCluster(CommandContext& ctx, std::string_view name, Reply& reply);
/// Records a completed backup's time and replies OK. Sets Wait::Job::count to 1 while it waits.
Result<void> FinishBackup(CommandContext& ctx, Reply& reply);

Result<void> Info(CommandContext& ctx, Args args, Reply& reply);

}  // namespace cloakroom
