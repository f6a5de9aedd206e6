#pragma once

#include <cstdint>
#include <string>

#include "client/cli/cluster/cluster_progress.h"
#include "client/link.h"

namespace cloakroom {

/// Waits for slot migration to finish. On a terminal, shows its progress, rate and remaining time.
///   errors  connection errors, which do not stop the migration
[[nodiscard]] Result<void> AwaitMoves(const Endpoint& endpoint, int quiet_ms = Progress::kQuietMs);

/// Sets the weight of shard `name` and waits for slot migration. A weight of 0 drains the shard.
[[nodiscard]] Result<std::string> Reweigh(const Endpoint& endpoint, const std::string& name,
                                          const std::string& weight);
/// Dedicates shard `name` to the `table` "friends" ("none" undoes it), and waits for migration.
[[nodiscard]] Result<std::string> Dedicate(const Endpoint& endpoint, const std::string& name,
                                           const std::string& table);
/// Removes a shard whose nodes are permanently lost. Its data is discarded.
[[nodiscard]] Result<std::string> Abandon(const Endpoint& endpoint, const std::string& name);
/// Migrates slots until each shard has its share. With `stops`, stops all migrations instead.
[[nodiscard]] Result<std::string> Rebalance(const Endpoint& endpoint, bool stops);
/// Makes each primary save its part of a consistent backup, named after `pattern`.
[[nodiscard]] Result<std::string> BackUp(const Endpoint& endpoint, const std::string& pattern);

/// Values for CLUSTER SET. An empty value leaves that setting unchanged.
struct ClusterRules {
  std::string replicas;
  std::string shards;
  std::string nodes;
  std::string role;
  std::string multi;
  std::string events;
  std::string uncertain;
  std::string failover_timeout;
  std::string placement;
};
[[nodiscard]] Result<std::string> SetRules(const Endpoint& endpoint, const ClusterRules& rules);

}  // namespace cloakroom
