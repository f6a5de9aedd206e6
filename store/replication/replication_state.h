#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/env/network.h"
#include "store/replication/protocol/lineage.h"

namespace cloakroom {

/// The role that a planned failover has given to a node. It outlasts restarts until the
/// configuration changes, or until a person gives the node another role.
struct FailoverRole {
  std::optional<PeerAddress> configured;  // the primary that the configuration names
  /// Who was asked to take over. No value: the node is a primary.
  std::optional<PeerAddress> successor;
  /// The id of the process that has asked. The next process keeps it. Otherwise the successor could
  /// take an old request for a new one.
  std::string node;
  int64_t asked_from_us = 0;  // is added to the monotonic clock for TakeOver::asked_us
  bool forced = false;
  bool taken = false;  // the successor is known to have taken over
};

/// What a node must know about the past of its state, besides the image and the log. It is stored
/// in a small file beside them.
struct ReplicationState {
  HistoryId log{};  // Persistence::history of the files that it belongs to
  Lineage lineage;
  std::optional<FailoverRole> role{};
};

/// Replaces the file, durably. Blocks.
[[nodiscard]] Result<void> SaveReplicationState(Disk& disk, const std::string& directory,
                                                const ReplicationState& state);
/// Reads the file. No value: there is none.
///   errors  kDamaged      it is not what was written
///           kUnavailable  a newer build has written it
[[nodiscard]] Result<std::optional<ReplicationState>> LoadReplicationState(
    Disk& disk, const std::string& directory);

}  // namespace cloakroom
