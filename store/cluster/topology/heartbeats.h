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

/// Heartbeats in a cluster that is no full mesh. A node exchanges them only with its neighbours:
/// the voters and the nodes of its shard. It learns of the others from the reports of the voters,
/// and probes those that no report covers.
class Heartbeats {
 public:
  static constexpr TimeMs kRoundMs = 500;
  /// A report on a live node is at most two rounds old.
  static constexpr TimeMs kOverdueMs = 2 * kRoundMs + 250;

  Heartbeats(Clock& clock, NodeId self) : clock_(clock), self_(self) {}

  /// Notes a message from `node`.
  void Heard(NodeId node) { peers_[node].heard_us = clock_.BootUs(); }

  struct Round {
    std::vector<NodeId> neighbours{};
    std::vector<NodeId> overdue{};  // other nodes, which must be asked for an answer
    bool hears_voter = false;
  };
  /// Whom to contact now. Called every kRoundMs.
  [[nodiscard]] Round NextRound(const Topology& topology);

  /// How long ago this node has heard each node, in the format of PROTOCOL.md.
  [[nodiscard]] std::string Report(const Topology& topology) const;
  /// Takes the report of a voter. Ignores one that is malformed, or about another list of nodes.
  void TakeReport(const Topology& topology, std::string_view report);
  /// A voter has sent a busy notice. If no other one reports, the last reports do not age.
  void OnVoterBusy();
  /// Keeps the reports from ageing for a time in which none could be received.
  void DiscountStall(int64_t stall_us);
  /// How long ago a voter has heard `node`. Reports on neighbours are not taken.
  [[nodiscard]] std::optional<TimeMs> ReportedSilentMs(NodeId node) const;

 private:
  struct Peer {
    std::optional<int64_t> heard_us{};
    std::optional<int64_t> reported_us{};
    std::optional<int64_t> listed_us{};  // its first round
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
