// How a ClusterMember changes the topology.

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/cluster/failover/cluster_member.h"
#include "store/cluster/failover/membership.h"
#include "store/cluster/failover/placement.h"
#include "store/cluster/failover/shard_plan.h"
#include "store/cluster/failover/votes.h"
#include "store/cluster/topology/features.h"

namespace cloakroom {
namespace {

constexpr TimeMs kCalmTickMs = 100;
constexpr TimeMs kHandOverMs = 500;  // how long commands wait for a replica that can take over
// A primary with a hung disk waits longer: a replica may need two slow syncs to confirm everything.
constexpr TimeMs kHungHandOverMs = 5000;
// A replica acknowledges a heartbeat every 200 ms, unless it runs a script.
constexpr TimeMs kAckGapMaxMs = 300;
constexpr TimeMs kHandOverAgainMs = 5000;
constexpr TimeMs kDrainMs = 1000;  // how long a shard is kept after losing its last slot

/// Whether epochs never decrease, and each epoch has one primary that alone changes the in-sync
/// set.
[[maybe_unused]] bool RespectsEpochs(const Topology& before, const Topology& next, uint64_t run) {
  return std::ranges::all_of(next.shards, [&](const TopologyShard& shard) {
    const TopologyShard* const old = before.FindShard(shard.id);
    if (old == nullptr) return true;
    if (shard.epoch != old->epoch || old->primary == kNoNode) return shard.epoch >= old->epoch;
    return shard.run == old->run &&
           (shard.run == run || InSyncOf(shard.replicas) == InSyncOf(old->replicas));
  });
}

[[maybe_unused]] bool HasOneReplicaPerNode(const Topology& topology) {
  std::set<NodeId> nodes;
  for (const TopologyShard& shard : topology.shards)
    for (const ShardReplica& replica : shard.replicas)
      if (!nodes.insert(replica.node).second) return false;
  return true;
}

}  // namespace

void ClusterMember::Tick() {
  CheckRole();
  // After a stall, pending messages are handled first, or the replicas would seem to be late.
  DiscountStall();
  if (std::exchange(has_stalled_, false) && !std::exchange(tick_waits_, true))
    return tick_->Start(1);
  tick_waits_ = false;
  // The lease has expired. Wake the event loop, so that the shard notices and stops serving.
  if (led_epoch_ != 0 && !lease_->Holds(shard_) && host_ != nullptr) {
    host_->Wake();
    // Replication pauses while the primary waits for busy voters.
    if (liveness_.IsQuorumBusy(topology()->voters, node())) replicas_->ResetLagTimer();
  }
  if (role_is_due_ && !host_->IsBusy()) Direct();
  const Topology* const newest = topology();
  if (newest != nullptr && attendance_.Learn(*newest) &&
      DecidesForAll(*newest, node(), [this](NodeId id) { return AbsentMs(id); })) {
    // Replica placement needs contact with every node after a join, so send each a request that it
    // answers at once.
    for (const TopologyNode& other : newest->nodes)
      if (other.id != node()) Send(other.id, {.kind = NodeMessageKind::kAskQuiet});
  }
  if (newest != nullptr && !proposing_ && !events_.may_be_second() && !has_left()) {
    Topology next = *newest;
    bool changes = HasNode(next.voters, node()) && election_->Step(next);
    if (led_epoch_ != 0 && ChangeReplicas(next)) changes = true;
    if (ChangeMembers(next)) changes = true;
    if (events_.change(next)) changes = true;
    if (changes) Propose(std::move(next));
  }
  if (newest != nullptr) FindDetours(*newest);
  if (IsCalm()) return tick_->StartRound(kCalmTickMs);
  tick_->Start(Election::kTickMs);
}

/// Whether no failover or handover is imminent, so that ticks can be less frequent.
bool ClusterMember::IsCalm() {
  const Topology* const newest = topology();
  if (newest == nullptr || newest->shards.empty() || handover_ != Handover::kNo) return false;
  if (!HasNode(newest->voters, node())) return true;  // only voters run failovers
  return std::all_of(newest->shards.begin(), newest->shards.end(), [&](const auto& shard) {
    return shard.primary != kNoNode && leases_.QuietMs(shard.id) < Lease::kHoldMs - kCalmTickMs;
  });
}

void ClusterMember::Propose(Topology next) {
  DCHECK(!proposing_ && RespectsEpochs(*topology(), next, run()));
  DCHECK(HasOneReplicaPerNode(next) || !HasOneReplicaPerNode(*topology()));
  DCHECK(next.voters == topology()->voters || topology()->IsSettled());
  proposing_ = true;
  const uint64_t version = next.version;
  const Result<void> begun =
      register_->Replace(version, std::move(next), [this](TopologyRegister::Outcome outcome) {
        proposing_ = false;
        // Retrying the handover is harmless even if the failed proposal is chosen after all.
        if (outcome != TopologyRegister::Outcome::kOk && handover_ == Handover::kProposed)
          handover_ = Handover::kWaits;
        tick_->Start(0);
      });
  if (begun) return;
  proposing_ = false;
  if (handover_ == Handover::kProposed) handover_ = Handover::kWaits;
  Log(LogLevel::kWarning, "The topology cannot be changed: {}", begun.error().message);
}

/// Applies the topology changes that only a shard's primary may make.
bool ClusterMember::ChangeReplicas(Topology& next) {
  TopologyShard* const shard = ShardIn(next, shard_);
  if (shard == nullptr || shard->epoch != led_epoch_) return false;
  const uint64_t newest = host_->newest().sequence;
  replicas_->Wrote(newest);
  const bool is_busy = host_->IsBusy();
  if (is_busy) replicas_->ResetLagTimer();  // a slow script blocks replication until it ends
  if (handover_ == Handover::kProposed) return false;
  const auto since_contact_ms = [this](NodeId id) { return AbsentMs(id); };
  const std::vector<NodeId> released = ReleasedReplicas(next, *shard, since_contact_ms);
  const auto change_in_sync = [&] {
    std::vector<NodeId> delayed;
    for (const ShardReplica& replica : shard->replicas)
      if (next.Find(replica.node)->delayed) delayed.push_back(replica.node);
    return replicas_->Change(next.version + 1, *shard, released, delayed);
  };
  // The handover waits for pending replies, and these may wait for a replica that has stopped.
  if (handover_ == Handover::kWaits)
    return !is_busy && (Leave(next, *shard) || (!host_->HasAnswered() && change_in_sync()));
  const bool is_asked = shard->wanted != kNoNode && shard->wanted != node();
  const std::optional<bool> may_leave =
      is_asked ? events_.is_reached(shard->wanted)
               : (hands_over_ || HasNode(released, node())) && !FitSuccessors(next, *shard).empty();
  const int64_t now_us = env_.clock.BootUs();
  successor_wait_.Follow(shard->wanted, now_us);
  const bool lags =
      is_asked && successor_wait_.Lags(*replicas_, host_->SinceAckMs(shard->wanted), now_us);
  const bool is_in_vain =
      lags && (successor_wait_.IsOver(now_us) || !events_.may_take_over(shard->wanted));
  if (is_asked && (may_leave == false || is_in_vain)) {
    shard->wanted = kNoNode;
    return true;
  }
  // Winding down begins during a script, so that no other script follows it.
  const bool has_wound_down =
      may_leave == true && !lags && now_us >= handover_until_us_ && events_.wind_down();
  if (is_busy) return false;
  if (has_wound_down) {
    Log(LogLevel::kNotice, "Commands are paused until a replica has caught up and can take over");
    handover_ = Handover::kWaits;
    handover_until_us_ = now_us + kHandOverMs * 1000;
    return Leave(next, *shard);
  }
  const bool added = AddReplicas(next, *shard, newest, since_contact_ms);
  return change_in_sync() || added;
}

/// The preferred successors among the connected replicas that may take over. While the check of a
/// preferred replica is pending, no other one takes its place.
std::vector<NodeId> ClusterMember::FitSuccessors(const Topology& next, TopologyShard shard) const {
  for (ShardReplica& replica : shard.replicas)
    replica.in_sync =
        replica.in_sync && replica.node != node() && host_->SinceAckMs(replica.node) != INT64_MAX &&
        events_.may_take_over(replica.node) && events_.is_reached(replica.node) != false;
  std::vector<NodeId> successors = SuccessorsOf(next, shard);
  std::erase_if(successors, [this](NodeId id) { return events_.is_reached(id) != true; });
  return successors;
}

/// Starts the next epoch once a replica has all records. After a timeout, this node serves again,
/// and gives a live successor one more attempt.
bool ClusterMember::Leave(const Topology& next, TopologyShard& shard) {
  const bool is_asked = shard.wanted != kNoNode && shard.wanted != node();
  DCHECK(handover_ == Handover::kWaits && shard.epoch == led_epoch_ && !host_->IsBusy());
  const bool has_readers = !InjectBug(Bug::kHandsOverWithoutRecall) && !RecallReads();
  const bool is_hung = !is_asked && events_.disk_hung_ms(node()) > 0;
  const uint64_t newest = host_->newest().sequence;
  const auto is_ready = [&](NodeId id) {
    return replicas_->Has(id, newest) && (is_hung || host_->SinceAckMs(id) <= kAckGapMaxMs);
  };
  NodeId live_successor = kNoNode;
  for (const NodeId successor : is_asked ? std::vector{shard.wanted} : FitSuccessors(next, shard)) {
    if (!events_.may_take_over(successor)) continue;
    if (live_successor == kNoNode && IsAlive(AbsentMs(successor))) live_successor = successor;
    if (has_readers || !host_->HasAnswered() || !is_ready(successor)) continue;
    DCHECK(!Serves());  // a primary that still served could write records that its successor lacks
    DCHECK(successor != node() && HasNode(InSyncOf(shard.replicas), successor));
    ++shard.epoch;
    shard.primary = kNoNode;
    shard.run = 0;
    shard.wanted = successor;
    handover_ = Handover::kProposed;
    return true;
  }
  const int64_t now_us = env_.clock.BootUs();
  const TimeMs limit_ms = is_hung && live_successor != kNoNode ? kHungHandOverMs : kHandOverMs;
  // Disks often fill up together. Reads then need not wait for a successor that cannot come.
  const bool has_fit_disk = std::ranges::any_of(shard.replicas, [this](const ShardReplica& each) {
    return each.node != node() && events_.may_take_over(each.node);
  });
  if (has_fit_disk && now_us < handover_until_us_ + (limit_ms - kHandOverMs) * 1000) return false;
  Log(LogLevel::kWarning, "No replica {}, so this node remains the primary",
      has_fit_disk ? fmt::format("caught up within {} ms", limit_ms) : "has a better disk");
  handover_ = Handover::kNo;
  hands_over_ = false;
  host_->Wake();
  // The successor may be running a script. Once the topology names it, it starts no further one.
  if (live_successor != kNoNode && !is_hung && !is_ready(live_successor) &&
      successor_wait_.Retry(live_successor, now_us, newest))
    return std::exchange(shard.wanted, live_successor) != live_successor;
  handover_until_us_ = now_us + kHandOverAgainMs * 1000;
  return std::exchange(shard.wanted, kNoNode) != kNoNode;
}

bool ClusterMember::ChangeMembers(Topology& next) {
  TopologyNode self = options_.self;
  self.id = node();
  self.build = kNodeBuild;
  const bool is_member = next.Find(self.id) != nullptr;
  if (is_member) self.standby = next.Find(self.id)->standby;
  self.delayed = self.delayed || self.standby;
  self.reads = self.reads && !self.standby;
  // A node grants no lease just after its start, so joining earlier could cost the primary its
  // lease.
  const bool may_vote = env_.clock.BootUs() - started_us_ >= LeaseVoter::kGrantMs * 1000;
  const bool joins = !is_member && !was_member_ && joins_ && may_vote;
  if (is_member) self.leaves = next.Find(self.id)->leaves;
  const bool entered = (is_member || joins) && EnterNode(next, self);
  const auto since_contact_ms = [this](NodeId id) { return AbsentMs(id); };
  plan_.expects_more = attendance_.expects_more();
  plan_.is_growing = attendance_.is_growing();
  if (next.Find(self.id) == nullptr || !DecidesForAll(next, self.id, since_contact_ms))
    return entered;
  const int64_t now_us = env_.clock.BootUs();
  std::erase_if(plan_.draining_until_us,
                [now_us](const auto& each) { return each.second < now_us; });
  for (const TopologyShard& shard : next.shards)
    if (shard.leaves && HasSlots(next, shard.id))
      plan_.draining_until_us[shard.id] = now_us + kDrainMs * 1000;
  // Counting a node that has just died could make the cluster seem large enough for another shard.
  if (std::ranges::any_of(next.nodes, [this](const TopologyNode& other) {
        return other.id != node() && attendance_.IsInDoubt(other.id, SinceContactMs(other.id));
      }))
    return entered;
  const bool planned = PlanShards(next, since_contact_ms, plan_);
  const bool removed = RemoveLeftNodes(next);
  // A node with a hung disk is reachable, but cannot vote.
  const auto unable_ms = [this](NodeId id) {
    return IsLost(events_.disk_hung_ms(id)) ? kLostMs : AbsentMs(id);
  };
  return MendVoters(next, self.id, unable_ms) || entered || planned || removed;
}

std::optional<TimeMs> ClusterMember::AbsentMs(NodeId id) const {
  return id == node() ? 0 : attendance_.SinceContactMs(id, SinceContactMs(id));
}

}  // namespace cloakroom
