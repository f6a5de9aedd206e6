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

/// The lineage of a shard's state, and the role that a failover has given the node. Both share one
/// file, and change here only after that file is durable.
///
/// The lineage describes the files of the state. If there are none, it is not stored either, and
/// the directory need not be writable. A role is always stored.
class KeptLineage {
 public:
  /// Begins with a new history. Nothing is stored if `disk` or `persistence` is nullptr.
  KeptLineage(Random& random, Disk* disk, const Shard& shard, Persistence* persistence);

  [[nodiscard]] const Lineage& get() const { return lineage_; }
  /// The role that the next start takes. No value: that of the configuration.
  [[nodiscard]] const std::optional<FailoverRole>& role() const { return role_; }

  /// Reads what the last process has stored. No value: nothing.
  ///   errors  those of LoadReplicationState
  [[nodiscard]] Result<std::optional<ReplicationState>> Read() const;
  /// Continues with `stored` after the state was loaded. Its lineage counts if it belongs to the
  /// loaded files, or with `whatever_files`. Otherwise the lineage begins with those files.
  ///   returns  whether the stored lineage counts
  bool Resume(const std::optional<ReplicationState>& stored, bool whatever_files);

  // After an error of the disk, these three have changed nothing. They block.

  [[nodiscard]] Result<void> Set(Lineage lineage, std::optional<FailoverRole> role);
  [[nodiscard]] Result<void> Set(Lineage lineage) { return Set(std::move(lineage), role_); }
  [[nodiscard]] Result<void> SetRole(std::optional<FailoverRole> role) {
    return Set(lineage_, std::move(role));
  }
  /// Begins a new lineage for an empty state. The next call of Set stores it.
  void Reset(uint64_t epoch) { lineage_ = Lineage::Of(DrawHistory(), epoch); }
  /// Stores the lineage if a log has begun since the start, so that the next start knows whose log
  /// it is. If that fails, replicas will need a full sync after the next start.
  void SaveIfLogBegan();

  /// The lineage without the histories that begin after the shard's newest record.
  [[nodiscard]] Lineage Cut() const;
  /// The latest epoch of the newest record and of Cut().
  [[nodiscard]] uint64_t NewestEpoch() const;
  /// Cut(), continued by a new history in `epoch`.
  [[nodiscard]] Lineage Branch(uint64_t epoch);

 private:
  [[nodiscard]] bool has_disk() const { return disk_ != nullptr && persistence_ != nullptr; }
  [[nodiscard]] HistoryId DrawHistory();

  Random& random_;
  Disk* disk_;
  const Shard& shard_;
  Persistence* persistence_;
  Lineage lineage_;
  std::optional<FailoverRole> role_;
  bool is_loose_ = false;  // the lineage is not on disk, because there are no files of this state
};

}  // namespace cloakroom
