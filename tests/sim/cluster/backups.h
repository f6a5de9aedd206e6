#pragma once

#include <map>
#include <optional>
#include <string>

#include "tests/sim/cluster/episode.h"

namespace cloakroom {

/// The snapshots of one backup, by shard.
using BackupSnapshots = std::map<ShardId, std::string>;

/// Fetches a backup as `cloakroom-cli backup create` does. The backup may fail in a run with faults
/// or restarts.
[[nodiscard]] std::optional<BackupSnapshots> FetchBackup(World& world, RespClient& client);

[[nodiscard]] bool IsPausedForBackup(Host& host);

/// A client writes keys of random shards one after the other. A concurrent backup has each slot
/// once, and a prefix of these writes, with all that were confirmed before it began.
void RaceBackup(Episode& episode);

/// Cuts a paused primary off from the coordinator. It must resume by itself within 100 ms, and the
/// backup must succeed in another attempt, and also with a round trip of 75 ms.
[[nodiscard]] ClusterSimulation SimulateLostCoordinator(uint64_t seed);

}  // namespace cloakroom
