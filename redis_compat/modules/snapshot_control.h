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

/// The keys, sessions, users and friend lists of a shard.
using SnapshotCounts = std::array<uint64_t, 4>;

/// A consistent snapshot of a cluster, or of a standalone server: one image for each shard.
struct SnapshotInfo {
  struct Image {
    ShardId shard = 0;
    std::string address{};  // of the primary
    SnapshotCounts counts{};
  };
  uint64_t id = 0;
  TimeMs wall_ms = 0;
  ClusterId cluster = kNoCluster;
  std::map<std::string, std::string> settings{};  // of the topology
  std::vector<Image> images{};                    // ascending by shard
};

/// The next bytes of one image.
struct SnapshotChunk {
  size_t image = 0;      // an index of SnapshotInfo::images
  uint64_t percent = 0;  // of the whole snapshot
  std::string bytes{};   // empty: all images are complete
};

/// The snapshot that a client has asked for. It ends with the client's connection.
class SnapshotControl {
 public:
  virtual ~SnapshotControl() = default;

  /// Begins a snapshot in place of the client's last one. With a `file` name, each primary saves
  /// its image in its backup-dir, and the job ends when all are durable. Otherwise the job ends
  /// when the images can be read. It fails with TRYAGAIN while other snapshots are in the way.
  [[nodiscard]] virtual Result<JobId> Begin(uint64_t client, std::optional<std::string> file) = 0;
  ///   precondition  the job of Begin has succeeded
  [[nodiscard]] virtual const SnapshotInfo& InfoOf(uint64_t client) const = 0;
  /// Returns chunk `number`, which is the last one again or the next one, counted from 0.
  /// nullptr: it has not arrived, and await::RemoteCall follows.
  [[nodiscard]] virtual Result<const SnapshotChunk*> Read(uint64_t client, uint64_t number) = 0;
};

}  // namespace cloakroom
