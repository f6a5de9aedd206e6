#pragma once

#include <cstdint>
#include <string>

#include "client/cli/cluster/cluster_progress.h"
#include "client/link.h"

namespace cloakroom {

/// Waits until all slots are where they belong. On a terminal it shows a bar with the rate and the
/// time that is left.
///   errors  those of the connection. The slots go on moving
[[nodiscard]] Result<void> AwaitMoves(const Endpoint& endpoint, int quiet_ms = Progress::kQuietMs);

/// Gives the shard that `name` means another weight, and waits for its slots. 0: it gets none.
[[nodiscard]] Result<std::string> Reweigh(const Endpoint& endpoint, const std::string& name,
                                          const std::string& weight);
/// Gives a shard to the `table` "friends" alone, or with "none" undoes that. Waits for the slots.
[[nodiscard]] Result<std::string> Dedicate(const Endpoint& endpoint, const std::string& name,
                                           const std::string& table);
/// Removes a shard whose nodes are gone for good, with its data.
[[nodiscard]] Result<std::string> Abandon(const Endpoint& endpoint, const std::string& name);
/// Has slots move until each shard has its share, or stops all moves.
[[nodiscard]] Result<std::string> Rebalance(const Endpoint& endpoint, bool stops);
/// Saves a backup of each shard under `name` at its primary, while no slot moves.
[[nodiscard]] Result<std::string> BackUp(const Endpoint& endpoint, const std::string& pattern);

/// Values for CLUSTER SET. An empty one stays as it is.
struct ClusterRules {
  std::string replicas;
  std::string shards;
  std::string nodes;
  std::string role;
  std::string multi;
  std::string events;
  std::string failover_timeout;
  std::string placement;
};
[[nodiscard]] Result<std::string> SetRules(const Endpoint& endpoint, const ClusterRules& rules);

}  // namespace cloakroom
