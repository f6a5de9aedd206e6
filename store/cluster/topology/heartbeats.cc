#include "store/cluster/topology/heartbeats.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/coding.h"

namespace cloakroom {
namespace {

constexpr int64_t kReportUnitUs = 10'000;
constexpr int64_t kReportLateUs = (Heartbeats::kRoundMs + 150) * 1000;
constexpr int64_t kNoRecentContact = UINT8_MAX;
// A connection stays open at least this long after its last message.
constexpr int64_t kConnectedUs = 50'000'000;

/// Returns a fingerprint of the node list. A sum suffices, because node ids are random.
uint64_t SumOfNodeIds(const Topology& topology) {
  uint64_t sum = 0;
  for (const TopologyNode& node : topology.nodes) sum += node.id;
  return sum;
}

}  // namespace

bool IsFullMesh(const Topology& topology) { return topology.nodes.size() <= kFullMeshNodesMax; }

bool Heartbeats::IsNeighbour(const Topology& topology, const TopologyShard* own,
                             NodeId node) const {
  return HasNode(topology.voters, self_) || HasNode(topology.voters, node) ||
         (own != nullptr && std::ranges::count(own->replicas, node, &ShardReplica::node) > 0);
}

Heartbeats::Round Heartbeats::NextRound(const Topology& topology) {
  std::erase_if(peers_, [&topology](const auto& each) { return !topology.Find(each.first); });
  const int64_t now_us = clock_.BootUs();
  const int64_t overdue_us = now_us - kOverdueMs * 1000;
  const TopologyShard* const own = topology.ShardWith(self_);
  Round round;
  std::vector<NodeId> unconnected;
  for (const TopologyNode& node : topology.nodes) {
    if (node.id == self_) continue;
    Peer& peer = peers_[node.id];
    if (!peer.listed_us) peer.listed_us = now_us;
    // A new voter waits for the other nodes to connect. Connecting from both sides would double the
    // handshakes.
    if (!peer.last_contact_us && peer.reported_us >= overdue_us &&
        !HasNode(topology.voters, node.id) && HasNode(topology.voters, self_))
      continue;
    if (IsNeighbour(topology, own, node.id))
      round.neighbours.push_back(node.id);
    else if (std::max({peer.last_contact_us, peer.reported_us, peer.listed_us}) < overdue_us)
      (peer.last_contact_us > now_us - kConnectedUs ? round.overdue : unconnected)
          .push_back(node.id);
    if (HasNode(topology.voters, node.id) && peer.last_contact_us >= overdue_us)
      round.reaches_voter = true;
  }
  // Late reports may mean overload, and TLS handshakes between all nodes would make that worse.
  const uint64_t rotation = static_cast<uint64_t>(now_us / 1000 / kRoundMs) + self_;
  if (!round.reaches_voter && !unconnected.empty())
    round.overdue.push_back(unconnected[rotation % unconnected.size()]);
  return round;
}

std::string Heartbeats::Report(const Topology& topology) const {
  const int64_t now_us = clock_.BootUs();
  std::string report;
  AppendInt(report, SumOfNodeIds(topology));
  for (const TopologyNode& node : topology.nodes) {
    const auto peer = peers_.find(node.id);
    const auto last_contact_us = peer == peers_.end() ? std::nullopt : peer->second.last_contact_us;
    const int64_t units =
        last_contact_us ? (now_us - *last_contact_us) / kReportUnitUs : kNoRecentContact;
    DCHECK(units >= 0);
    AppendInt(report, static_cast<uint8_t>(std::min(units, kNoRecentContact)));
  }
  return report;
}

void Heartbeats::TakeReport(const Topology& topology, std::string_view report) {
  ByteReader in(report);
  if (in.Int<uint64_t>() != SumOfNodeIds(topology) || !in.ok() || in.left() < topology.nodes.size())
    return;
  const int64_t now_us = clock_.BootUs();
  report_us_ = paused_us_ = now_us;
  const TopologyShard* const own = topology.ShardWith(self_);
  for (const TopologyNode& node : topology.nodes) {
    const int64_t units = in.Int<uint8_t>();
    if (units == kNoRecentContact || IsNeighbour(topology, own, node.id)) continue;
    std::optional<int64_t>& reported_us = peers_[node.id].reported_us;
    reported_us = std::max(reported_us, std::optional(now_us - units * kReportUnitUs));
  }
}

void Heartbeats::OnVoterBusy() {
  const int64_t now_us = clock_.BootUs();
  if (now_us - report_us_ < kReportLateUs) return;
  DiscountStall(now_us - paused_us_);
}

void Heartbeats::DiscountStall(int64_t stall_us) {
  const int64_t pause_us = std::min(stall_us, clock_.BootUs() - paused_us_);
  DCHECK(pause_us >= 0);
  paused_us_ += pause_us;
  for (auto& [node, peer] : peers_)
    if (peer.reported_us) *peer.reported_us += pause_us;
}

bool Heartbeats::IsContactOverdue(NodeId node) const {
  const auto peer = peers_.find(node);
  return peer == peers_.end() ||
         clock_.BootUs() - peer->second.last_contact_us.value_or(0) > kOverdueMs * 1000;
}

std::optional<TimeMs> Heartbeats::ReportedSinceContactMs(NodeId node) const {
  const auto peer = peers_.find(node);
  const auto reported_us = peer == peers_.end() ? std::nullopt : peer->second.reported_us;
  if (!reported_us) return std::nullopt;
  return (clock_.BootUs() - *reported_us) / 1000;
}

}  // namespace cloakroom
