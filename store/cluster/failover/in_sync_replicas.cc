#include "store/cluster/failover/in_sync_replicas.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/cluster/failover/liveness.h"

namespace cloakroom {
namespace {

constexpr int64_t kSampleEachUs = 25'000;
constexpr size_t kSamplesMax = 300;        // enough samples to cover the longest timeout in IsLate
constexpr int64_t kPresentUs = 1'500'000;  // a live replica acknowledges at least once a second
constexpr int64_t kNearlyUs = 100'000;     // maximum lag for joining the in-sync set
// An outgoing replica does not wait for one that has been silent this long.
constexpr int64_t kAbsentUs = 5'000'000;

}  // namespace

std::vector<NodeId> InSyncOf(const std::vector<ShardReplica>& replicas) {
  std::vector<NodeId> nodes;
  for (const ShardReplica& replica : replicas)
    if (replica.in_sync) nodes.push_back(replica.node);
  return nodes;
}

InSyncReplicas::InSyncReplicas(Clock& clock, const TopologyShard& shard, uint64_t newest)
    : clock_(clock),
      self_(shard.primary),
      epoch_(shard.epoch),
      began_us_(clock.BootUs()),
      newest_(newest),
      promised_(newest),
      in_sync_(InSyncOf(shard.replicas)) {
  DCHECK(HasNode(in_sync_, self_));
  samples_.push_back({clock.BootUs(), newest});
}

void InSyncReplicas::OnTopologyChanged(uint64_t version, const TopologyShard& shard) {
  DCHECK(shard.epoch == epoch_);
  in_sync_ = InSyncOf(shard.replicas);
  if (proposed_ && version >= proposed_->version) proposed_.reset();
}

void InSyncReplicas::Wrote(uint64_t newest) {
  DCHECK(newest >= newest_);  // a primary never loses a record
  if (newest == newest_) return;
  newest_ = newest;
  const int64_t now_us = clock_.BootUs();
  if (now_us - samples_.back().at_us < kSampleEachUs && samples_.size() > 1)
    samples_.back().newest = newest;
  else
    samples_.push_back({now_us, newest});
  if (samples_.size() > kSamplesMax) samples_.pop_front();
}

void InSyncReplicas::Confirmed(NodeId node, uint64_t incarnation, uint64_t sequence) {
  Replica& replica = replicas_[node];
  if (replica.incarnation != incarnation) replica = {.incarnation = incarnation};
  replica.confirmed = std::max(replica.confirmed, sequence);
  replica.last_contact_us = clock_.BootUs();
}

/// The replicas that must confirm. During a change, these are the old and the new in-sync set.
std::vector<NodeId> InSyncReplicas::Awaited() const {
  std::vector<NodeId> nodes = in_sync_;
  if (proposed_)
    for (const NodeId node : InSyncOf(proposed_->replicas))
      if (!HasNode(nodes, node)) nodes.push_back(node);
  std::erase(nodes, self_);
  return nodes;
}

void InSyncReplicas::OnOwnStall(int64_t stall_us) {
  const int64_t now_us = clock_.BootUs();
  for (Sample& sample : samples_)
    if (sample.at_us > lag_reset_of_new_us_) sample.at_us = now_us;
  lag_reset_of_new_us_ = now_us;
  const int64_t sent_us = now_us + std::min(stall_us, Liveness::kBusyMaxMs * 1000);
  for (auto& [node, replica] : replicas_) replica.busy_us = std::max(replica.busy_us, sent_us);
}

void InSyncReplicas::OnBusy(NodeId node) {
  if (const auto found = replicas_.find(node); found != replicas_.end())
    found->second.busy_us = std::max(found->second.busy_us, clock_.BootUs());
}

bool InSyncReplicas::WasAnyBusy(TimeMs span_ms) const {
  const int64_t from_us = std::max<int64_t>(0, clock_.BootUs() - span_ms * 1000);
  return std::ranges::any_of(replicas_,
                             [from_us](const auto& each) { return each.second.busy_us > from_us; });
}

std::optional<uint64_t> InSyncReplicas::CommitIndex() {
  std::vector<NodeId> awaited = Awaited();
  if (awaited.empty()) return joining_ ? std::optional(promised_) : std::nullopt;
  std::vector<NodeId> proposed = proposed_ ? InSyncOf(proposed_->replicas) : in_sync_;
  std::erase(proposed, self_);
  const bool lasting = std::any_of(in_sync_.begin(), in_sync_.end(),
                                   [&](NodeId node) { return HasNode(proposed, node); });
  // The commit index cannot advance until it is known which replicas stay in sync.
  if (!lasting && !InjectBug(Bug::kPromisesWithoutLastingReplica)) return promised_;
  if (InjectBug(Bug::kForgetsStruckOutAtOnce)) awaited = proposed;
  uint64_t all = UINT64_MAX;
  for (const NodeId node : awaited) {
    const auto replica = replicas_.find(node);
    const uint64_t confirmed = replica == replicas_.end() ? 0 : replica->second.confirmed;
    all = std::min(all, confirmed);
    if (InjectBug(Bug::kOneReplicaSuffices)) break;
  }
  // The next primary may come from the old or the new in-sync set, so both must have all committed
  // records.
  DCHECK(std::ranges::all_of(Awaited(), [&](NodeId node) {
    return all == 0 || (replicas_.contains(node) && replicas_.at(node).confirmed >= all);
  }));
  promised_ = std::max(promised_, all);
  return all;
}

bool InSyncReplicas::Has(NodeId wanted, uint64_t sequence) const {
  return std::any_of(in_sync_.begin(), in_sync_.end(), [&](NodeId node) {
    const auto replica = replicas_.find(node);
    return node != self_ && (wanted == kNoNode || wanted == node) && replica != replicas_.end() &&
           replica->second.confirmed >= sequence;
  });
}

uint64_t InSyncReplicas::ConfirmedBy(NodeId node, uint64_t incarnation) const {
  const auto found = replicas_.find(node);
  return found != replicas_.end() && found->second.incarnation == incarnation
             ? found->second.confirmed
             : 0;
}

/// Whether the replica has failed to confirm a record within its timeout.
bool InSyncReplicas::IsLate(const Replica& replica, bool is_last) const {
  const auto lacking =
      std::find_if(samples_.begin(), samples_.end(),
                   [&replica](const Sample& sample) { return sample.newest > replica.confirmed; });
  if (lacking == samples_.end()) return false;
  // The last in-sync replica gets more time, because without it a single failure would stop the
  // shard.
  const bool hurries = awaited_ > replica.confirmed && !is_last;
  const TimeMs patience_ms = hurries ? kLateWhileAwaitedMs : kLateMs;
  int64_t since_us = std::max(lacking->at_us, lag_reset_us_);
  // A busy replica gets more time, unless a reply is waiting and another replica is ahead.
  if (!hurries || !Has(kNoNode, replica.confirmed + 1))
    since_us = std::clamp(replica.busy_us, since_us, since_us + Liveness::kBusyMaxMs * 1000);
  return clock_.BootUs() - since_us > patience_ms * 1000;
}

bool InSyncReplicas::HasCaughtUp(const Replica& replica) const {
  const int64_t now_us = clock_.BootUs();
  if (replica.incarnation == 0 || now_us - replica.last_contact_us > kPresentUs ||
      replica.confirmed < std::max(promised_, answered_alone_))
    return false;
  const auto lacking =
      std::find_if(samples_.begin(), samples_.end(),
                   [&replica](const Sample& sample) { return sample.newest > replica.confirmed; });
  return lacking == samples_.end() || now_us - lacking->at_us < kNearlyUs;
}

/// Whether a replica may join the in-sync set. It needs every record that the primary acknowledged
/// alone, which was safe while no other node could take over. If it lacks some, later replies wait.
bool InSyncReplicas::MayJoin(const Replica& replica) {
  if (!Awaited().empty()) return true;
  if (!joining_) joining_ = {.sequence = newest_, .since_us = clock_.BootUs()};
  if (replica.confirmed < joining_->sequence) return false;
  DCHECK(joining_->sequence >= answered_alone_);
  answered_alone_ = joining_->sequence;
  return true;
}

bool InSyncReplicas::IsJoinDue() const {
  return joining_ && std::any_of(replicas_.begin(), replicas_.end(), [this](const auto& each) {
           return each.second.confirmed >= joining_->sequence;
         });
}

bool InSyncReplicas::Change(uint64_t version, TopologyShard& next,
                            const std::vector<NodeId>& outgoing,
                            const std::vector<NodeId>& delayed) {
  DCHECK(next.epoch == epoch_ && next.primary == self_);
  DCHECK(InSyncOf(next.replicas) == in_sync_);  // no other code changes the in-sync set
  DCHECK(!proposed_ || proposed_->version <= version);
  const auto never = [&](NodeId node) { return HasNode(outgoing, node) || HasNode(delayed, node); };
  if (joining_ && clock_.BootUs() - joining_->since_us > 2 * kNearlyUs) joining_.reset();
  // An outgoing replica is first removed from the in-sync set, like any other.
  bool changes = !proposed_ && std::erase_if(next.replicas, [&](const ShardReplica& replica) {
                                 return !replica.in_sync && HasNode(outgoing, replica.node);
                               }) > 0;
  if (proposed_) {
    for (ShardReplica& replica : next.replicas)
      for (const ShardReplica& wanted : proposed_->replicas)
        if (wanted.node == replica.node) replica = wanted;
    changes = true;
  } else {
    size_t others = in_sync_.size() - (HasNode(in_sync_, self_) ? 1 : 0);
    const bool nobody_stays =
        std::all_of(next.replicas.begin(), next.replicas.end(), [&](const ShardReplica& replica) {
          const int64_t last_contact_us =
              std::max(replicas_[replica.node].last_contact_us, began_us_);
          return replica.node == self_ || never(replica.node) ||
                 clock_.BootUs() - last_contact_us > kAbsentUs;
        });
    for (ShardReplica& replica : next.replicas) {
      if (replica.node == self_) continue;
      const Replica& known = replicas_[replica.node];
      const bool same_incarnation =
          known.incarnation == 0 || known.incarnation == replica.incarnation;
      const bool leaves = never(replica.node) && (others > 1 || nobody_stays);
      if (replica.in_sync && (leaves || !same_incarnation || IsLate(known, others == 1))) {
        --others;
        replica.in_sync = false;
        replica.out_epoch = epoch_;
        replica.out_sequence = newest_;
      } else if (!replica.in_sync && !never(replica.node) && HasCaughtUp(known) && MayJoin(known)) {
        // Any in-sync replica may be promoted.
        DCHECK(known.confirmed >= std::max(promised_, answered_alone_));
        replica.in_sync = true;
        replica.incarnation = known.incarnation;
        replica.out_epoch = replica.out_sequence = 0;
      } else {
        continue;
      }
      changes = true;
    }
  }
  DCHECK(HasNode(InSyncOf(next.replicas), self_));
  if (changes) proposed_ = {.version = version, .replicas = next.replicas};
  if (!Awaited().empty()) joining_.reset();
  return changes;
}

}  // namespace cloakroom
