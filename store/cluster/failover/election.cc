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
constexpr int64_t kForgottenUs = 2'000'000;  // a node that is being removed may still answer
// Voters act in list order, this far apart, because simultaneous proposals refuse each other.
constexpr TimeMs kRankMs = 30;

// No failover begins while an ordinary grant to the old primary still holds.
static_assert(kFailoverTimeoutMinMs > LeaseVoter::kGrantMs);

/// How many voters act before `self`. The last primary is probably gone, so it is the last one.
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

}  // namespace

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
      Fence(state, shard);
      const TimeMs waited_ms =
          (clock_.BootUs() - state.since_us) / 1000 - RankOf(next, self_, state.former) * kRankMs;
      if (waited_ms < 0 || !Appoint(next, shard, waited_ms)) continue;
      DCHECK(state.epoch == shard.epoch && IsSafeAppointment(shard, state.reports));
    }
    changes = true;
  }
  return changes;
}

/// Whether a quorum of voters confirms the primary's timeout. Asks them once it has passed here.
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

/// Asks the replicas that have not answered yet to take no records of earlier epochs.
void Election::Fence(Shard& state, const TopologyShard& shard) {
  DCHECK(shard.primary == kNoNode);  // the epoch is raised first
  const int64_t now_us = clock_.BootUs();
  if (state.fenced_us != 0 && now_us - state.fenced_us < kAskAgainUs) return;
  state.fenced_us = now_us;
  ShardMessage question{.kind = NodeMessageKind::kFence};
  question.shards.push_back({.id = shard.id, .epoch = shard.epoch});
  for (const ShardReplica& replica : shard.replicas)
    if (!state.reports.contains(replica.node)) send_(replica.node, question);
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

/// Names the next primary, if enough replicas have answered.
///   waited_ms  since the first answer, less the head start of the voters before this one
bool Election::Appoint(const Topology& topology, TopologyShard& shard, TimeMs waited_ms) {
  Shard& state = shards_[shard.id];
  const auto report_of = [&state](const ShardReplica& replica) -> const Report* {
    const auto found = state.reports.find(replica.node);
    return found == state.reports.end() ? nullptr : &found->second;
  };
  // Among equally advanced replicas prefer, in this order: not delayed, requested, not the last
  // primary (which may have handed over), not avoiding failover.
  const auto avoids = [&](const ShardReplica& replica) {
    const TopologyNode* const node = topology.Find(replica.node);
    return node != nullptr && node->no_failover && replica.node != shard.wanted;
  };
  const auto rank_of = [&](const ShardReplica& replica) {
    const Report& report = *report_of(replica);
    const TopologyNode* const node = topology.Find(replica.node);
    const bool is_delayed = node != nullptr && node->delayed;
    return std::tuple(report.last_epoch, report.last_sequence, !is_delayed,
                      replica.node == shard.wanted, !report.led, !avoids(replica));
  };
  const Rollback rollback = RollbackOf(state);
  // An in-sync replica that has kept its incarnation has every promised record.
  bool sure = false;
  bool lacks_in_sync = false;
  TimeMs others_ms = INT32_MAX;  // how long those are awaited
  ShardReplica* best_in_sync = nullptr;
  ShardReplica* best = nullptr;
  for (ShardReplica& replica : shard.replicas) {
    const Report* const report = report_of(replica);
    if (report == nullptr) {
      lacks_in_sync = lacks_in_sync || replica.in_sync;
      continue;
    }
    if (rollback == Rollback::kDone && report->rollback != rollback) continue;
    if (best == nullptr || rank_of(*best) < rank_of(replica)) best = &replica;
    if (rollback != Rollback::kNone) continue;  // the promises are withdrawn
    if (!replica.in_sync && !InjectBug(Bug::kAppointsStruckOut)) continue;
    if (report->incarnation == replica.incarnation || InjectBug(Bug::kCountsLostLog)) {
      sure = true;
      others_ms = std::min(others_ms, std::max(report->doubt_ms, kOthersMs));
    }
    if (best_in_sync == nullptr || rank_of(*best_in_sync) < rank_of(replica))
      best_in_sync = &replica;
  }
  if (best == nullptr) return false;
  // If only a replica that avoids failover has the newest records, it brings them to this one.
  NodeId successor = kNoNode;
  if (sure) {
    if (lacks_in_sync && waited_ms < others_ms) return false;
    // The requested replica is alive, so it gets more time.
    const auto wanted = state.reports.find(shard.wanted);
    bool waits = shard.wanted != kNoNode && wanted == state.reports.end();
    // So does one that can stand in for a replica that avoids failover.
    for (const ShardReplica& replica : shard.replicas) {
      if (!avoids(*best_in_sync) || !replica.in_sync || avoids(replica)) continue;
      const Report* const report = report_of(replica);
      if (report == nullptr && replica.node != state.former) waits = true;
      if (report != nullptr && report->incarnation == replica.incarnation && !report->led)
        successor = replica.node;
    }
    waits = waits && successor == kNoNode;
    if (waits && clock_.BootUs() - state.since_us < kQuietMs * 1000) return false;
    best = best_in_sync;
  } else {
    // Any replica may have promised records that the others have lost, unless it left the in-sync
    // set and the best one has all records up to that moment. An operator ends the wait for a lost
    // node by removing it. After a missed rollback, any replica may have been rolled back.
    const Report& most = *report_of(*best);
    const bool is_late = clock_.BootUs() - state.since_us >= kForgottenUs;
    for (const ShardReplica& replica : shard.replicas) {
      const bool needed = rollback == Rollback::kMissed || replica.out_epoch == 0 ||
                          std::tuple(replica.out_epoch, replica.out_sequence) >
                              std::tuple(most.last_epoch, most.last_sequence);
      const TopologyNode* const node = topology.Find(replica.node);
      const bool is_forgotten = is_late && node != nullptr && node->leaves;
      if (report_of(replica) == nullptr && needed && !is_forgotten) return false;
    }
  }
  DCHECK(!sure || (best->in_sync && rollback == Rollback::kNone));
  const Report& chosen = *report_of(*best);
  DCHECK(rollback != Rollback::kDone || chosen.rollback == Rollback::kDone);
  for (ShardReplica& replica : shard.replicas) {
    const bool stays = replica.in_sync && sure && report_of(replica) != nullptr;
    if (&replica == best || !replica.in_sync || stays || InjectBug(Bug::kKeepsUnreachableInSync))
      continue;
    replica.in_sync = false;
    replica.out_epoch = std::max<uint64_t>(chosen.last_epoch, 1);
    replica.out_sequence = chosen.last_sequence;
  }
  shard.primary = best->node;
  shard.run = chosen.run;
  shard.wanted = successor;
  best->incarnation = chosen.incarnation;
  best->in_sync = true;
  best->out_epoch = best->out_sequence = 0;
  Log(LogLevel::kNotice, "Shard {}: node {:016x} becomes the primary of epoch {} after record {}",
      shard.id, shard.primary, EpochNumber(shard.epoch), chosen.last_sequence);
  return true;
}

}  // namespace cloakroom
