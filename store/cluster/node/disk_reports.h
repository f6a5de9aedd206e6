#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <utility>

#include "store/base/time.h"
#include "store/cluster/failover/attendance.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"
#include "store/persistence/persistence_status.h"

namespace cloakroom {

/// Tracks the disk health of all nodes, and decides when this primary should hand over because of
/// its own disk. Healthy nodes send nothing. redis_compat/cluster/PROTOCOL.md has the rules.
class DiskReports {
 public:
  static constexpr TimeMs kRepeatMs = 500;
  static constexpr TimeMs kExpiryMs = 3000;

  struct Report {
    DiskState state = DiskState::kOk;
    TimeMs stall_ms = 0;  // see DiskWatch::recent_stall_ms
    friend bool operator==(const Report&, const Report&) = default;
  };
  /// Sends a kDiskHealth.
  using Send = std::function<void(NodeId to, std::string_view payload)>;

  DiskReports(Clock& clock, NodeId self, Send send)
      : clock_(clock), self_(self), send_(std::move(send)) {}

  /// Records the state of this node's disk, and reports it when due. Called in each iteration.
  ///   wait_ms  how long this node has been waiting for its disk
  void Update(const Topology& topology, Report own, TimeMs wait_ms);
  /// Handles a kDiskHealth. A malformed one is ignored.
  void OnMessage(NodeId from, std::string_view payload);

  [[nodiscard]] Report Of(NodeId node) const;
  /// How long the disk of `node` has been hung, or 0.
  [[nodiscard]] TimeMs HungMs(NodeId node) const;
  /// Whether each other live node with data has a slow, hung or full disk. If there is no such
  /// node, whether this node's disk is full.
  [[nodiscard]] bool AreOthersImpaired(const Topology& topology,
                                       SinceContact since_contact_ms) const;
  /// Whether the disks allow this primary to hand its role to `node`.
  [[nodiscard]] bool MayTakeOver(const Topology& topology, NodeId node) const;
  /// Whether this primary should try a handover because of its disk. Spaces out the attempts.
  [[nodiscard]] bool TakeHandOver(const Topology& topology);

 private:
  struct Received {
    Report report;
    int64_t expires_us = 0;
  };

  Clock& clock_;
  const NodeId self_;
  const Send send_;
  Report own_;
  TimeMs wait_ms_ = 0;
  Report sent_;
  int64_t repeat_us_ = 0;
  int64_t next_attempt_us_ = 0;
  std::map<NodeId, Received> received_;
};

}  // namespace cloakroom
