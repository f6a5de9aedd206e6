#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/job_table.h"

namespace cloakroom {

/// A shard's numbers of keys, sessions, users and friend lists.
using BackupCounts = std::array<uint64_t, 4>;

/// A consistent backup of a cluster or a standalone server: one snapshot per shard.
struct BackupInfo {
  struct Snapshot {
    ShardId shard = 0;
    std::string address{};  // of the primary
    BackupCounts counts{};
  };
  uint64_t id = 0;
  TimeMs wall_ms = 0;
  ClusterId cluster = kNoCluster;
  std::map<std::string, std::string> settings{};  // the topology's settings
  std::vector<Snapshot> snapshots{};              // ascending by shard
};

/// The next bytes of one shard's snapshot.
struct BackupChunk {
  size_t snapshot = 0;   // an index into BackupInfo::snapshots
  uint64_t percent = 0;  // progress of the whole backup
  std::string bytes{};   // empty: all snapshots are complete
};

/// Runs backups for clients. Each client has at most one, which ends with its connection.
class BackupControl {
 public:
  virtual ~BackupControl() = default;

  /// Starts a backup, replacing the client's previous one. With a `file` name, each primary saves
  /// its snapshot in its backup-dir, and the job ends when all are durable. Otherwise the job ends
  /// when the snapshots can be read. It fails with TRYAGAIN while other backups block it.
  [[nodiscard]] virtual Result<JobId> Begin(uint64_t client, std::optional<std::string> file) = 0;
  [[nodiscard]] virtual bool IsRunning(uint64_t client) const = 0;
  ///   precondition  the job of Begin has succeeded
  [[nodiscard]] virtual const BackupInfo& InfoOf(uint64_t client) const = 0;
  /// Returns chunk `number` (from 0), which must be the previous chunk again or the next one.
  /// Returns nullptr if it has not arrived yet: the caller then suspends with await::RemoteCall.
  [[nodiscard]] virtual Result<const BackupChunk*> Read(uint64_t client, uint64_t number) = 0;
};

}  // namespace cloakroom
