#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/env/random.h"
#include "store/persistence/persistence.h"
#include "store/replication/protocol/lineage.h"
#include "store/replication/replication_state.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Persists a shard's lineage and the node's FailoverRole in one file. The values in memory change
/// only after the file is durable.
///
/// The lineage describes the log and snapshot files. Without those it is not stored, and the
/// directory need not be writable. A role is always stored.
class PersistedLineage {
 public:
  /// Begins with a new history. Nothing is stored if `disk` or `persistence` is nullptr.
  PersistedLineage(Random& random, Disk* disk, const Shard& shard, Persistence* persistence);

  [[nodiscard]] const Lineage& get() const { return lineage_; }
  /// The role to take after a restart. No value means the configured role.
  [[nodiscard]] const std::optional<FailoverRole>& role() const { return role_; }

  /// Reads the stored state, if any. Fails like LoadReplicationState.
  [[nodiscard]] Result<std::optional<ReplicationState>> Read() const;
  /// Call after loading. Adopts the lineage in `stored` and returns true if it belongs to the
  /// loaded files, or if `ignore_history` is set. Otherwise starts a new lineage from those files.
  bool Resume(const std::optional<ReplicationState>& stored, bool ignore_history);

  // These three block, and change nothing on a disk error.

  [[nodiscard]] Result<void> Set(Lineage lineage, std::optional<FailoverRole> role);
  [[nodiscard]] Result<void> Set(Lineage lineage) { return Set(std::move(lineage), role_); }
  [[nodiscard]] Result<void> SetRole(std::optional<FailoverRole> role) {
    return Set(lineage_, std::move(role));
  }
  /// Begins a new lineage for an empty state. The next call of Set stores it.
  void Reset(uint64_t epoch) { lineage_ = Lineage::Of(NewHistoryId(), epoch); }
  /// Stores the lineage if a log was started at runtime, so that a restart can identify that log.
  /// If this fails, replicas will need a full resync after the next restart.
  void SaveIfLogBegan();

  /// The lineage without the histories that begin after the shard's newest record.
  [[nodiscard]] Lineage Cut() const;
  /// The latest epoch of the newest record and of Cut().
  [[nodiscard]] uint64_t NewestEpoch() const;
  /// Cut(), continued by a new history in `epoch`.
  [[nodiscard]] Lineage Branch(uint64_t epoch);

 private:
  [[nodiscard]] bool has_disk() const { return disk_ != nullptr && persistence_ != nullptr; }
  [[nodiscard]] HistoryId NewHistoryId();

  Random& random_;
  Disk* disk_;
  const Shard& shard_;
  Persistence* persistence_;
  Lineage lineage_;
  std::optional<FailoverRole> role_;
  bool is_loose_ = false;  // not stored, because this state has no files
};

}  // namespace cloakroom
