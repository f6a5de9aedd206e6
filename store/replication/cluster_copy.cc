#include "store/replication/cluster_copy.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "store/base/log.h"

namespace cloakroom {

Result<void> ClusterCopy::Begin(ClusterMember& member) {
  member_ = &member;
  return replication_.StartInCluster({.member = member.node(),
                                      .life = [&member] { return member.incarnation(); },
                                      .may_give_up = [this] { return MayGiveUpRecords(); },
                                      .suspend = [&member] { member.Suspend(); }});
}

Result<void> ClusterCopy::Reloaded() {
  TRY_VOID(replication_.EndRewind());
  member_->Begin(*this, true);
  return {};
}

ShardHost::Position ClusterCopy::newest() const {
  const RecordHeader newest = shard_.newest();
  // An empty copy may remember the epoch of a state that it has given up.
  if (newest.sequence == 0 || replication_.syncing()) return {};
  return {.epoch = newest.epoch, .sequence = newest.sequence};
}

bool ClusterCopy::HasAnswered() const {
  if (shard_.Refuses()) return true;  // what the disk has not taken by now may never be there
  const AwaitedCopies& copies = shard_.copies();
  const bool copied = !copies.promised || *copies.promised >= copies.awaited;
  return copied && shard_.HasReached(shard_.promised(), shard_.newest().sequence);
}

bool ClusterCopy::Lead(uint64_t epoch) {
  const Result<void> begun = replication_.Lead(epoch);
  if (!begun) Log(LogLevel::kWarning, "This node cannot lead the shard: {}", begun.error().message);
  return begun.has_value();
}

void ClusterCopy::Follow(NodeId /*primary*/, const PeerAddress& address, uint64_t epoch) {
  replication_.FollowInEpoch(address, epoch);
}

void ClusterCopy::Rest() {
  shard_.copies().promised = 0;  // what waits for other copies must not be answered here
  replication_.Rest();
}

/// Whether a full sync may replace the records. What this copy has confirmed in its life is counted
/// on. So it begins a new life, and connects again to say so.
bool ClusterCopy::MayGiveUpRecords() {
  if (newest().sequence == 0 || given_up_life_ == member_->incarnation()) return true;
  if (member_->BeginNewIncarnation()) given_up_life_ = member_->incarnation();
  return false;
}

void ClusterCopy::SetServing(bool serves) {
  if (serves)
    replication_.BeginServing();
  else
    shard_.set_following(true);
}

bool ClusterCopy::IsFresh(int64_t now_us) {
  constexpr int64_t kFreshUs = 3'000'000;  // longer than a failover takes
  if (replication_.syncing()) return false;
  const ReplicaLink* const link = replication_.link();
  if (member_->leads())
    level_us_ = now_us;
  else if (link != nullptr && link->online())
    level_us_ = link->caught_up_us();
  const bool is_fresh = level_us_ && now_us - *level_us_ < kFreshUs;
  was_fresh_ = was_fresh_ || is_fresh;
  return is_fresh;
}

void ClusterCopy::HandOnConfirmations() {
  if (!member_->leads()) return;
  replication_.feeds().ForEach([this](const ReplicationFeeds::Replica& replica) {
    if (replica.member != 0 && replica.present)
      member_->Confirmed(replica.member, replica.life, replica.ack.applied);
  });
  member_->Await(shard_.copies().awaited);
  // The primary's own copy is one of those in step, too.
  std::optional<uint64_t> promised = member_->Promised();
  if (promised && shard_.has_journal())
    promised = std::min(*promised, shard_.Reached(AckLevel::kOs));
  shard_.copies().promised = promised;
}

uint64_t ClusterCopy::ConfirmedBy(NodeId node) const {
  uint64_t confirmed = 0;
  replication_.feeds().ForEach([&](const ReplicationFeeds::Replica& replica) {
    if (replica.member == node) confirmed = std::max(confirmed, replica.ack.applied);
  });
  return confirmed;
}

}  // namespace cloakroom
