// Planned failovers. Operators request them at any moment. Whatever goes wrong, two primaries never
// write in one history, and no record is lost.

#include "tests/sim/replication/replication_simulator.h"

namespace cloakroom {
namespace {

constexpr TimeMs kEndMs = 15'000;    // without faults a failover ends by then
constexpr TimeMs kDecidedMs = 5000;  // then operators decide what nodes cannot
constexpr TimeMs kUnderWayMs = 300;  // longer than every delay of the network

}  // namespace

/// Requests a failover. Returns false if the node refuses it.
bool ReplicationSimulator::FailOver(Node& node, const FailoverRequest& request) {
  Replication& replication = node.process->replication;
  if (replication.is_replica() || node.process->failover() != FailoverState::kNone ||
      replication.streams().size() == 0)
    return false;
  Trace("node {} is to hand over to {}{}{}", node.index,
        request.target ? request.target->host : "anybody",
        request.timeout_ms > 0 ? fmt::format(" within {} ms", request.timeout_ms) : "",
        request.forced ? ", or by force" : "");
  node.forces = request.forced;
  ++result_.counts.failovers;
  node.process->role().BeginFailover(request);
  return true;
}

void ReplicationSimulator::FailOverSomehow(Node& node) {
  if (node.process == nullptr || node.machine.stopped || node.process->shard.loading()) return;
  FailoverRequest request;
  if (Chance(60)) request.timeout_ms = 1 + static_cast<TimeMs>(random_.Below(3000));
  if (Chance(40)) request.target = SimCluster::AddressOf(Any().index);
  request.forced = request.timeout_ms > 0 && request.target &&
                   request.target != SimCluster::AddressOf(node.index) && Chance(20);
  if (!FailOver(node, request)) {
    if (Chance(50)) AbortFailover(node);
    return;
  }
  // Without delays a failover ends before anything can go wrong.
  if (!Chance(60)) return;
  for (size_t from = 0; from < nodes_.size(); ++from)
    for (size_t to = 0; to < nodes_.size(); ++to)
      cluster_->direction(from, to).delay_us = static_cast<int64_t>(5000 << random_.Below(4));
}

void ReplicationSimulator::AbortFailover(Node& node) {
  if (node.process->failover() == FailoverState::kNone) return;
  Trace("node {} is to hand over no more", node.index);
  // The replica may still take over. Operators who abort a failover take that risk.
  if (node.hand_over) node.hand_over->aborted = true;
  IsPrimaryAgain(node);
  const Result<void> aborted = node.process->role().AbortFailover();
  if (!aborted) return Trace("that fails: {}", aborted.error().message);
  ++result_.counts.aborted;
  Observe(node);
}

void ReplicationSimulator::HarassFailover(Node& node) {
  Node& other = Any();
  switch (random_.Below(12)) {
    case 0:
      if (node.process != nullptr) End(node, Chance(50));
      return;
    case 1:
      if (other.process != nullptr) End(other, Chance(50));
      return;
    case 2:
      if (other.process == nullptr) return;
      other.machine.stopped = true;
      other.back_us = cluster_->now_us() + static_cast<int64_t>(random_.Below(3'000'000));
      return Trace("node {} stops for a while", other.index);
    case 3:
      cluster_->direction(other.index, node.index).blocked = true;
      return Trace("nothing comes from {} to {}", other.index, node.index);
    case 4:
      cluster_->direction(node.index, other.index).delay_us =
          static_cast<int64_t>(1000 << random_.Below(9));
      return;
    case 5:
      if (node.process != nullptr && !node.machine.stopped) AbortFailover(node);
      return;
    default:  // most likely the connection to the successor
      if (cluster_->CutAny(Chance(50), Chance(80))) Trace("a connection breaks");
  }
}

/// Whether a node asks another to take over that cannot answer, because its state went in a sync
/// that has not ended. If no primary is left that could end it, only people can decide.
bool ReplicationSimulator::AsksWhoSyncs(const Node& node) const {
  if (node.process == nullptr || !node.process->replication.in_doubt()) return false;
  const size_t asked =
      node.process->replication.link()->primary().port - SimCluster::AddressOf(0).port;
  const Node& other = *nodes_[asked];
  return other.process != nullptr && other.process->replication.syncing();
}

/// Waits until all failovers have ended, with or without success. Called when there are no faults.
void ReplicationSimulator::EndFailovers() {
  const auto under_way = [this] {
    return std::any_of(nodes_.begin(), nodes_.end(), [](const auto& node) {
      return node->process != nullptr && node->process->failover() != FailoverState::kNone;
    });
  };
  // A node that has received a request to take over answers now, even if the node that has sent it
  // is dead.
  Pass(kUnderWayMs, 10);
  const int64_t until_us = cluster_->now_us() + kEndMs * 1000;
  const int64_t decided_us = cluster_->now_us() + kDecidedMs * 1000;
  while (good() && under_way() && cluster_->now_us() < until_us) {
    for (const auto& node : nodes_)
      if (cluster_->now_us() >= decided_us && AsksWhoSyncs(*node)) AbortFailover(*node);
    Step(1 + static_cast<TimeMs>(random_.Below(8)));
  }
  if (good() && under_way()) Problem("a failover does not come to its end");
}

/// Checks that a failover succeeds without faults, although clients write meanwhile. It may have to
/// wait until a replica notices that its connection has ended. Returns the new primary.
ReplicationSimulator::Node& ReplicationSimulator::FailOverInPeace(Node& primary) {
  const int64_t until_us = cluster_->now_us() + kEndMs * 1000;
  while (good() && cluster_->now_us() < until_us) {
    Node* const successor = AnyUp(true);
    if (successor != nullptr && successor != &primary && !primary.process->is_primary())
      return *successor;
    if (primary.process->is_primary()) static_cast<void>(FailOver(primary, {}));
    Step(1 + static_cast<TimeMs>(random_.Below(4)));
    if (good()) Work();
  }
  Problem("node {} does not hand over though all is well", primary.index);
  return primary;
}

/// Checks that a node starts in its last role, even if the configuration has another one.
void ReplicationSimulator::LookAtStart(Node& node) {
  const Replication& replication = node.process->replication;
  const bool unnoted = std::exchange(node.unnoted, false);
  if (replication.in_doubt()) {
    ++result_.counts.back_in_doubt;
    return;
  }
  // The node handed over, and learnt during a sync that its successor has taken over.
  if (!node.follows && node.hand_over && replication.is_replica()) return;
  const std::optional<PeerAddress> expected =
      node.follows ? std::optional(SimCluster::AddressOf(*node.follows)) : std::nullopt;
  const std::optional<PeerAddress> found =
      replication.is_replica() ? std::optional(replication.link()->primary()) : std::nullopt;
  // A promotion also outlasts the return of the option that it has overridden.
  const bool is_overridden = !found && node.overridden && node.configured == node.overridden;
  if (found) node.overridden.reset();
  if (found != expected && (unnoted || is_overridden)) {
    node.follows.reset();  // as LookAtRole will find
    if (!found) IsPrimaryAgain(node);
    return;
  }
  if (found != expected)
    return Problem("node {} comes back as {}, and was {}", node.index,
                   found ? "a replica of " + found->host : "a primary",
                   expected ? "a replica of " + expected->host : "a primary");
  if (node.configured != node.follows) ++result_.counts.remembered;
}

/// Notes the result of a failover. Operators may forget to write the new role into the
/// configuration.
void ReplicationSimulator::LookAtRole(Node& node) {
  const Replication& replication = node.process->replication;
  const FailoverState before = std::exchange(node.failover, node.process->failover());
  if (node.failover == FailoverState::kInProgress && before != FailoverState::kInProgress)
    node.hand_over = {.at = node.at,
                      .history = replication.lineage().newest().history,
                      .forced = node.forces,
                      .aborted = false};
  const bool doubts = node.failover != FailoverState::kNone && replication.is_replica();
  if (doubts && !node.doubts) ++result_.counts.doubts;
  node.doubts = doubts;
  if (replication.is_replica()) {
    if (node.failover != FailoverState::kNone || node.follows) return;
    node.follows = replication.link()->primary().port - SimCluster::AddressOf(0).port;
    if (Chance(50)) Configure(node);
    return Trace("node {} follows {}", node.index, *node.follows);
  }
  if (node.follows) return LookAtHandOver(node);
  if (before == FailoverState::kNone || node.failover != FailoverState::kNone) return;
  ++result_.counts.resumed;
  if (node.hand_over && !node.hand_over->aborted) node.hand_over.reset();
}

/// Checks a replica that has taken over as the primary in a planned failover.
void ReplicationSimulator::LookAtHandOver(Node& successor) {
  successor.follows.reset();
  if (Chance(50)) Configure(successor);
  IsPrimaryAgain(successor);
  ++result_.counts.taken_over;
  // The former primary is the only node that may be connected now.
  const Node* asker = nullptr;
  successor.process->replication.streams().ForEach([&](const ReplicationStreams::Replica& replica) {
    asker = nodes_[replica.port - SimCluster::AddressOf(0).port].get();
  });
  Trace("node {} has taken over at {}", successor.index, Where(successor.at));
  if (asker == nullptr) return;
  const Node& former = *asker;
  if (!former.hand_over)
    return Problem("node {} has taken over, and {} has not asked it to", successor.index,
                   former.index);
  if (former.hand_over->forced || former.hand_over->aborted) return;
  if (!oracle_.Includes(successor.at, former.hand_over->at))
    return Problem("node {} has taken over at {}, and {} was at {}", successor.index,
                   Where(successor.at), former.index, Where(former.hand_over->at));
  ended_.push_back({.history = former.hand_over->history,
                    .last = oracle_.sequence(former.hand_over->at),
                    .former = former.index,
                    .successor = successor.index,
                    .begun = successor.at});
}

void ReplicationSimulator::IsPrimaryAgain(const Node& node) {
  for (Ended& ended : ended_)
    if (ended.former == node.index) ended.holds = false;
}

/// Checks that a former primary executes no more records while its successor exists, neither in the
/// same history nor in a new one after a restart.
void ReplicationSimulator::LookAtEnded(const Node& node, const HistoryId& history,
                                       uint64_t sequence) {
  for (const Ended& ended : ended_) {
    const bool same = ended.history == history && sequence > ended.last;
    // A node that follows another one has taken over itself. LookAtRole will notice that.
    const bool goes_on = ended.holds && ended.former == node.index && !node.follows;
    if ((same || goes_on) && oracle_.Includes(nodes_[ended.successor]->at, ended.begun))
      Problem("node {} executes record {}, though {} has taken over behind {}", node.index,
              sequence, ended.successor, ended.last);
  }
}

}  // namespace cloakroom
