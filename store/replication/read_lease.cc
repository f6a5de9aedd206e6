#include "store/replication/read_lease.h"

#include <algorithm>

namespace cloakroom {

ReadLease::ReadLease(Clock& clock, Scheduler& scheduler, ClusterMember& member,
                     const ShardHost& replica)
    : clock_(clock),
      member_(member),
      replica_(replica),
      timer_(scheduler.MakeTimer([this] { Ask(); })) {}

void ReadLease::Ask() {
  const Topology* const topology = member_.topology();
  const NodeId self = member_.node();
  const TopologyShard* const shard = topology == nullptr ? nullptr : topology->ShardWith(self);
  const bool wants = shard != nullptr && topology->Find(self)->reads && !has_withdrawn_ &&
                     shard->primary != self && shard->primary != kNoNode &&
                     HasNode(InSyncOf(shard->replicas), self);
  if (!wants || shard->epoch != epoch_) Release();
  if (!wants) return;
  primary_ = shard->primary;
  epoch_ = shard->epoch;
  Send(true);
  timer_->Start(kAskMs);
}

void ReadLease::Withdraw() {
  has_withdrawn_ = true;
  Release();
}

void ReadLease::Release() {
  if (primary_ == kNoNode) return;
  until_us_ = 0;
  released_round_ = round_;
  Send(false);
  primary_ = kNoNode;
}

void ReadLease::Send(bool wants) {
  round_ = std::max(round_ + 1, static_cast<uint64_t>(clock_.BootUs()));
  ShardMessage request{.run = member_.run(), .round = round_};
  request.shards.push_back({.id = ShardOfEpoch(epoch_),
                            .epoch = epoch_,
                            .yes = wants,
                            .incarnation = member_.incarnation()});
  member_.Post(primary_, NodeMessageKind::kReadLease, EncodeShardPayload(request));
}

void ReadLease::OnAnswer(const ShardMessage& answer) {
  if (answer.run != member_.run() || answer.shards.size() != 1 || answer.round <= released_round_ ||
      answer.round > round_)
    return;
  const ShardEntry& grant = answer.shards.front();
  if (!grant.yes) return Release();
  // Read leases use the same margin for clock drift as the primary's lease.
  const int64_t until_us = static_cast<int64_t>(answer.round) +
                           grant.span_ms * 1000 * Lease::kHoldMs / LeaseVoter::kGrantMs;
  if (until_us <= until_us_) return;
  grant_ = grant;
  version_ = answer.version;
  until_us_ = until_us;
}

bool ReadLease::Holds() const {
  if (clock_.BootUs() >= until_us_) return false;
  const ShardHost::Position applied = replica_.newest();
  return member_.followed_epoch() == grant_.epoch && member_.incarnation() == grant_.incarnation &&
         applied.epoch == grant_.epoch && applied.sequence >= grant_.last_sequence &&
         member_.topology()->version >= version_;
}

}  // namespace cloakroom
