#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/env/network.h"
#include "store/replication/protocol/lineage.h"

namespace cloakroom {

/// The role that a promotion or a planned failover gave a node. It survives restarts until the
/// configuration changes or the operator assigns another role.
struct FailoverRole {
  std::optional<PeerAddress> configured;  // the primary that the configuration names
  /// The replica that was asked to take over. No value if this node is a primary.
  std::optional<PeerAddress> successor;
  /// The id of the requesting process. It is kept across restarts, so that the successor cannot
  /// mistake an old request for a new one.
  std::string node;
  int64_t asked_from_us = 0;  // added to the monotonic clock for TakeOver::asked_us
  bool forced = false;
  bool taken = false;  // the successor is known to have taken over
  /// The primary that this node followed until its promotion. The command line may have been
  /// changed to name it while the node was running.
  std::optional<PeerAddress> former{};

  /// Whether the role outlasts a start with `primary` as the configured one. A promotion
  /// outlasts a start without one, because the old option may return.
  [[nodiscard]] bool Overrides(const std::optional<PeerAddress>& primary) const {
    return primary == configured || (primary ? primary == former : !successor);
  }
};

/// Replication metadata, stored in a small file next to the snapshots and the log.
struct ReplicationState {
  HistoryId log{};  // Persistence::history of the files that it belongs to
  Lineage lineage;
  std::optional<FailoverRole> role{};
};

/// Replaces the file, durably. Blocks.
[[nodiscard]] Result<void> SaveReplicationState(Disk& disk, const std::string& directory,
                                                const ReplicationState& state);
/// Takes the disk space that SaveReplicationState needs, so that roles can change on a full disk.
void ReserveReplicationState(Disk& disk, const std::string& directory);
/// Reads the file. No value if it does not exist.
///   errors  kDamaged      the file is corrupt
///           kUnavailable  written by a newer version
[[nodiscard]] Result<std::optional<ReplicationState>> LoadReplicationState(
    Disk& disk, const std::string& directory);

}  // namespace cloakroom
