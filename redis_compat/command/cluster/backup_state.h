#pragma once

#include <string>

#include "redis_compat/command/cluster/cluster_control.h"
#include "store/base/number.h"
#include "store/keyspace/restore_mark.h"
#include "store/persistence/persistence_status.h"
#include "store/sessions/session_space.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// A topology setting: the unix time of the cluster's last complete backup, in milliseconds.
inline constexpr const char* kLastBackupSetting = "last-backup";

/// The unix time of the last complete backup; 0: never. `cluster` may be nullptr.
[[nodiscard]] inline TimeMs LastBackupMs(const PersistenceStatus& status,
                                         const ClusterControl* cluster) {
  if (const Topology* const topology = cluster == nullptr ? nullptr : cluster->topology()) {
    const auto found = topology->settings.find(kLastBackupSetting);
    if (TimeMs time_ms = 0;
        found != topology->settings.end() && ParseInteger(found->second, time_ms))
      return time_ms;
  }
  return status.last_backup_ms;
}

/// Fails unless this node holds the data that its backup should contain. A node that has merely
/// lost contact with the others passes, because it may have the last copy.
[[nodiscard]] inline Result<void> CheckHasData(const Shard& shard, const ClusterControl* cluster) {
  const auto refuse = [](const char* why) {
    return Fail(Code::kUnavailable, "this node has no data to back up: {}", why);
  };
  if (HasRestoreMark(shard.keys())) return Fail(Code::kLoading, "A backup is being restored");
  if (cluster == nullptr) {
    if (shard.following() && shard.blank()) return refuse("it has not synced with its primary");
    return {};
  }
  if (cluster->topology() == nullptr) {
    size_t entries = shard.keys().sessions().CountsOf(nullptr, shard.now()).live;
    shard.keys().ForEachStored([&](uint32_t db) { entries += shard.keys().Size(db); });
    if (entries == 0) return refuse("it has not joined a cluster");
    return {};
  }
  const TopologyShard* const own = cluster->topology()->ShardWith(cluster->self());
  if (own == nullptr) return refuse("it belongs to no shard");
  if (!cluster->serves() && (shard.blank() || ShardOfEpoch(shard.newest().epoch) != own->id))
    return refuse("it has not synced with its primary");
  return {};
}

/// False from a failed backup on this node until the next good one, wherever that is taken.
[[nodiscard]] inline bool IsLastBackupGood(const PersistenceStatus& status,
                                           const ClusterControl* cluster) {
  return status.last_backup_good || LastBackupMs(status, cluster) > status.last_backup_ended_ms;
}

}  // namespace cloakroom
