#include "store/cluster/failover/election.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr int64_t kAskAgainUs = 30'000;
// How long an election waits for an answer from a node that is being removed.
constexpr int64_t kForgottenUs = 2'000'000;
// Voters act in list order at this interval, because simultaneous proposals would conflict.
constexpr TimeMs kRankMs = 30;

// No failover may begin while an ordinary lease grant to the old primary is still valid.
static_assert(kFailoverTimeoutMinMs > LeaseVoter::kGrantMs);

/// Returns how many voters act before `self`. The old primary is probably down, so it acts last.
TimeMs RankOf(const Topology& topology, NodeId self, NodeId primary) {
  if (self == primary) return static_cast<TimeMs>(topology.voters.size()) - 1;
  TimeMs rank = 0;
  for (const NodeId voter : topology.voters) {
    if (voter == self) break;
    if (voter != primary) ++rank;
  }
  return rank;
}

/// Whether the new primary of `shard` is in sync, every in-sync replica is fenced, and none of them
/// has a record that the primary lacks.
[[maybe_unused]] bool IsSafeAppointment(const TopologyShard& shard, const auto& reports) {
  const auto position = [&reports](NodeId node) {
    return std::pair(reports.at(node).last_epoch, reports.at(node).last_sequence);
  };
  return reports.contains(shard.primary) && reports.at(shard.primary).run == shard.run &&
         std::ranges::all_of(shard.replicas, [&](const ShardReplica& replica) {
           if (!replica.in_sync) return replica.node != shard.primary;
           return reports.contains(replica.node) &&
                  position(replica.node) <= position(shard.primary);
         });
}

/// Whether an election asks `replica`, and waits for it. Only an operator promotes a standby.
bool IsElectable(const Topology& topology, const ShardReplica& replica) {
  return !IsStandby(topology, replica.node) || InjectBug(Bug::kElectsStandby);
}

/// Whether `node` has cluster-replica-no-failover set, and was not requested as the next primary.
bool AvoidsFailover(const Topology& topology, const TopologyShard& shard, NodeId node) {
  const TopologyNode* const found = topology.Find(node);
  return found != nullptr && found->no_failover && node != shard.wanted;
}

}  // namespace

/// The result of comparing the replicas that have answered so far.
struct Election::Ranking {
  Rollback rollback = Rollback::kNone;
  NodeId best = kNoNode;
  // Whether the best replica has every acknowledged record, which is certain if an in-sync replica
  // has kept its incarnation.
  bool is_complete = false;
  TimeMs others_ms = INT32_MAX;  // how long to wait for in-sync replicas that have not answered
  // The replica to which `best` hands over after updating it, if `best` avoids failover.
  NodeId successor = kNoNode;
};

bool Election::Step(Topology& next) {
  DCHECK(HasNode(next.voters, self_));
  timeout_ms_ = FailoverTimeoutMs(next);
  bool changes = false;
  for (TopologyShard& shard : next.shards) {
    Shard& state = shards_[shard.id];
    if (shard.primary != kNoNode) {
      state.former = shard.primary;
      state.epoch = 0;
      if (!IsGone(next, shard)) continue;
      Log(LogLevel::kWarning, "Shard {}: nothing was heard from its primary {:016x} for {} ms",
          shard.id, shard.primary, leases_.QuietMs(shard.id));
      ++shard.epoch;
      shard.primary = kNoNode;
      shard.run = 0;
      state.quiet.clear();
    } else {
      if (state.epoch != shard.epoch) {
        state.epoch = shard.epoch;
        state.fenced_us = 0;
        state.reports.clear();
      }
      Fence(next, state, shard);
      const TimeMs waited_ms =
          (clock_.BootUs() - state.since_us) / 1000 - RankOf(next, self_, state.former) * kRankMs;
      if (waited_ms < 0 || !Appoint(next, shard, waited_ms)) continue;
      DCHECK(state.epoch == shard.epoch && IsSafeAppointment(shard, state.reports));
    }
    changes = true;
  }
  return changes;
}

/// Whether a quorum of voters confirms that the primary has timed out. The voters are asked only
/// after the timeout has passed on this node.
bool Election::IsGone(const Topology& topology, const TopologyShard& shard) {
  Shard& state = shards_[shard.id];
  const TimeMs rank_ms = RankOf(topology, self_, shard.primary) * kRankMs;
  if (leases_.QuietMs(shard.id) <= timeout_ms_ + rank_ms) {
    state.quiet.clear();
    return false;
  }
  if (IsQuorum(state.quiet, topology.voters)) return true;
  const int64_t now_us = clock_.BootUs();
  if (now_us - state.asked_us < kAskAgainUs) return false;
  state.asked_us = now_us;
  state.quiet.clear();
  ShardMessage question{.kind = NodeMessageKind::kAskQuiet};
  question.shards.push_back({.id = shard.id, .epoch = shard.epoch});
  for (const NodeId voter : topology.voters) send_(voter, question);
  return false;
}

void Election::OnQuiet(NodeId voter, const ShardMessage& answer) {
  for (const ShardEntry& entry : answer.shards) {
    Shard& state = shards_[entry.id];
    if (entry.span_ms > timeout_ms_ && !HasNode(state.quiet, voter)) state.quiet.push_back(voter);
  }
}

/// Asks each replica that has not answered yet to reject records of earlier epochs.
void Election::Fence(const Topology& topology, Shard& state, const TopologyShard& shard) {
  DCHECK(shard.primary == kNoNode);  // the epoch is incremented before replicas are fenced
  const int64_t now_us = clock_.BootUs();
  if (state.fenced_us != 0 && now_us - state.fenced_us < kAskAgainUs) return;
  state.fenced_us = now_us;
  ShardMessage question{.kind = NodeMessageKind::kFence};
  question.shards.push_back({.id = shard.id, .epoch = shard.epoch});
  for (const ShardReplica& replica : shard.replicas)
    if (!state.reports.contains(replica.node) && IsElectable(topology, replica))
      send_(replica.node, question);
}

void Election::OnFenced(NodeId node, const ShardMessage& answer) {
  for (const ShardEntry& entry : answer.shards) {
    Shard& state = shards_[entry.id];
    if (state.epoch != entry.epoch) continue;
    if (state.reports.empty()) state.since_us = clock_.BootUs();
    state.reports[node] = {.run = answer.run,
                           .incarnation = entry.incarnation,
                           .last_epoch = entry.last_epoch,
                           .last_sequence = entry.last_sequence,
                           .doubt_ms = InjectBug(Bug::kHurriesAfterRestart) ? 0 : entry.span_ms,
                           .led = entry.yes,
                           .rollback = entry.rollback};
  }
}

/// The furthest rollback state that the replicas report. It is ignored if one of them has caught
/// up with a primary since its start, because then the operator has not stopped the shard.
Rollback Election::RollbackOf(const Shard& state) {
  Rollback furthest = Rollback::kNone;
  for (const auto& [node, report] : state.reports) {
    if (report.doubt_ms == 0) return Rollback::kNone;
    furthest = std::max(furthest, report.rollback);
  }
  return InjectBug(Bug::kUndoesRollback) ? Rollback::kNone : furthest;
}

/// Appoints the next primary if enough replicas have answered.
///   waited_ms  the time since the first answer, minus the head start of the earlier voters
bool Election::Appoint(const Topology& topology, TopologyShard& shard, TimeMs waited_ms) {
  const Shard& state = shards_.at(shard.id);
  const Ranking ranking = Rank(topology, shard, state);
  if (ranking.best == kNoNode || MustWait(topology, shard, ranking, waited_ms)) return false;
  Promote(shard, state, ranking);
  return true;
}

Election::Ranking Election::Rank(const Topology& topology, const TopologyShard& shard,
                                 const Shard& state) {
  // Among equally advanced replicas prefer, in this order: in sync, not delayed, requested, not the
  // last primary (which may have handed over), not avoiding failover.
  const auto is_in_sync = [&shard](NodeId id) {
    return std::ranges::any_of(shard.replicas, [id](const ShardReplica& replica) {
      return replica.node == id && replica.in_sync;
    });
  };
  const auto rank_of = [&](NodeId id) {
    const Report& report = state.reports.at(id);
    const TopologyNode* const node = topology.Find(id);
    const bool is_delayed = node != nullptr && node->delayed;
    return std::tuple(report.last_epoch, report.last_sequence, is_in_sync(id), !is_delayed,
                      id == shard.wanted, !report.led, !AvoidsFailover(topology, shard, id));
  };
  const auto keep_better = [&](NodeId& best, NodeId other) {
    if (best == kNoNode || rank_of(best) < rank_of(other)) best = other;
  };
  Ranking ranking{.rollback = RollbackOf(state)};
  NodeId best_in_sync = kNoNode;
  NodeId willing = kNoNode;
  for (const ShardReplica& replica : shard.replicas) {
    if (!state.reports.contains(replica.node)) continue;
    const Report& report = state.reports.at(replica.node);
    if (ranking.rollback == Rollback::kDone && report.rollback != Rollback::kDone) continue;
    keep_better(ranking.best, replica.node);
    if (ranking.rollback != Rollback::kNone) continue;  // a rollback voids the in-sync set
    if (!replica.in_sync && !InjectBug(Bug::kAppointsStruckOut)) continue;
    keep_better(best_in_sync, replica.node);
    if (report.incarnation != replica.incarnation && !InjectBug(Bug::kCountsLostLog)) continue;
    ranking.is_complete = true;
    ranking.others_ms = std::min(ranking.others_ms, std::max(report.doubt_ms, kOthersMs));
    if (!report.led && !AvoidsFailover(topology, shard, replica.node)) willing = replica.node;
  }
  if (!ranking.is_complete) return ranking;
  ranking.best = best_in_sync;
  if (AvoidsFailover(topology, shard, ranking.best)) ranking.successor = willing;
  return ranking;
}

/// Whether the election must wait for a replica that has not answered yet.
bool Election::MustWait(const Topology& topology, const TopologyShard& shard,
                        const Ranking& ranking, TimeMs waited_ms) const {
  const Shard& state = shards_.at(shard.id);
  const int64_t elapsed_us = clock_.BootUs() - state.since_us;
  const auto any_missing = [&](const auto& matches) {
    return std::ranges::any_of(shard.replicas, [&](const ShardReplica& replica) {
      return !state.reports.contains(replica.node) && IsElectable(topology, replica) &&
             matches(replica);
    });
  };
  if (!ranking.is_complete) {
    // Wait for each missing replica, because it may hold acknowledged records that the others have
    // lost, unless it left the in-sync set and the best replica has all records up to then.
    // Removing a lost node ends the wait. After a missed rollback, any replica may have been rolled
    // back.
    const Report& best = state.reports.at(ranking.best);
    return any_missing([&](const ShardReplica& replica) {
      const TopologyNode* const node = topology.Find(replica.node);
      if (elapsed_us >= kForgottenUs && node != nullptr && node->leaves) return false;
      return ranking.rollback == Rollback::kMissed || replica.in_sync || replica.out_epoch == 0 ||
             std::tuple(replica.out_epoch, replica.out_sequence) >
                 std::tuple(best.last_epoch, best.last_sequence);
    });
  }
  if (waited_ms < ranking.others_ms && any_missing(std::mem_fn(&ShardReplica::in_sync)))
    return true;
  if (ranking.successor != kNoNode || elapsed_us >= kQuietMs * 1000) return false;
  // The requested replica is alive, so it gets more time. A replica that could replace one that
  // avoids failover also gets more time.
  if (shard.wanted != kNoNode && !state.reports.contains(shard.wanted)) return true;
  return AvoidsFailover(topology, shard, ranking.best) &&
         any_missing([&](const ShardReplica& replica) {
           return replica.in_sync && replica.node != state.former &&
                  !AvoidsFailover(topology, shard, replica.node);
         });
}

/// Makes the best replica the primary, and drops unconfirmed replicas from the in-sync set.
void Election::Promote(TopologyShard& shard, const Shard& state, const Ranking& ranking) {
  const Report& chosen = state.reports.at(ranking.best);
  DCHECK(ranking.rollback != Rollback::kDone || chosen.rollback == Rollback::kDone);
  for (ShardReplica& replica : shard.replicas) {
    if (replica.in_sync && replica.out_epoch <= chosen.last_epoch) replica.out_epoch = 0;
    const bool is_confirmed = ranking.is_complete && state.reports.contains(replica.node);
    if (replica.node == ranking.best) {
      DCHECK(!ranking.is_complete || (replica.in_sync && ranking.rollback == Rollback::kNone));
      replica.incarnation = chosen.incarnation;
      if (!replica.in_sync) replica.out_epoch = shard.epoch;  // see LacksLogouts
      replica.in_sync = true;
      replica.out_sequence = 0;
    } else if (replica.in_sync && !is_confirmed && !InjectBug(Bug::kKeepsUnreachableInSync)) {
      replica.in_sync = false;
      replica.out_epoch = std::max<uint64_t>(chosen.last_epoch, 1);
      replica.out_sequence = chosen.last_sequence;
    }
  }
  shard.primary = ranking.best;
  shard.run = chosen.run;
  shard.wanted = ranking.successor;
  Log(LogLevel::kNotice, "Shard {}: node {:016x} becomes the primary of epoch {} after record {}",
      shard.id, shard.primary, EpochNumber(shard.epoch), chosen.last_sequence);
}

}  // namespace cloakroom
