#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "store/base/time.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"

namespace cloakroom {

inline constexpr size_t kFullMeshNodesMax = 8;

/// Whether all nodes keep connections to each other, used or not.
[[nodiscard]] bool IsFullMesh(const Topology& topology);

/// Heartbeats in a cluster that is not a full mesh. A node exchanges them only with its
/// neighbours: the voters and the nodes of its shard. It learns about other nodes from the voters'
/// reports, and probes those that no report covers.
class Heartbeats {
 public:
  static constexpr TimeMs kRoundMs = 500;
  /// A report on a live node is at most two rounds old.
  static constexpr TimeMs kOverdueMs = 2 * kRoundMs + 250;

  Heartbeats(Clock& clock, NodeId self) : clock_(clock), self_(self) {}

  void RecordContact(NodeId node) { peers_[node].last_contact_us = clock_.BootUs(); }
  /// Whether the last direct contact with `node` is older than a live node's would be.
  [[nodiscard]] bool IsContactOverdue(NodeId node) const;

  struct Round {
    std::vector<NodeId> neighbours{};
    std::vector<NodeId> overdue{};  // other nodes that must be probed
    bool reaches_voter = false;
  };
  /// Returns the nodes to contact now. Called every kRoundMs.
  [[nodiscard]] Round NextRound(const Topology& topology);

  /// Encodes the time since the last contact with each node, in the format of PROTOCOL.md.
  [[nodiscard]] std::string Report(const Topology& topology) const;
  /// Applies a voter's report, unless it is malformed or describes another list of nodes.
  void TakeReport(const Topology& topology, std::string_view report);
  /// Handles a voter's busy notice: if no other voter reports, the last reports stop ageing.
  void OnVoterBusy();
  /// Excludes `stall_us`, in which no report could be received, from the age of the reports.
  void DiscountStall(int64_t stall_us);
  /// The time since a voter's last contact with `node`. Reports on neighbours are ignored.
  [[nodiscard]] std::optional<TimeMs> ReportedSinceContactMs(NodeId node) const;

 private:
  struct Peer {
    std::optional<int64_t> last_contact_us{};
    std::optional<int64_t> reported_us{};
    std::optional<int64_t> listed_us{};  // the time of its first round
  };
  [[nodiscard]] bool IsNeighbour(const Topology& topology, const TopologyShard* own,
                                 NodeId node) const;

  Clock& clock_;
  const NodeId self_;
  std::unordered_map<NodeId, Peer> peers_;
  int64_t report_us_ = 0;  // when the last report arrived
  int64_t paused_us_ = 0;  // until when the reports have not aged
};

}  // namespace cloakroom
