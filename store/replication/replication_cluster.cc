// The roles of a node whose cluster decides about them.

#include <algorithm>
#include <utility>

#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/cluster/topology/topology.h"
#include "store/replication/replication.h"

namespace cloakroom {

Result<void> Replication::StartInCluster(ClusterCopy copy) {
  cluster_ = std::move(copy);
  if (env_.disk != nullptr && persistence_ != nullptr) {
    TRY(const std::optional<ReplicationState> state,
        LoadReplicationState(*env_.disk, persistence_->options().directory));
    const bool known = state && state->log == persistence_->history();
    lineage_ =
        known ? state->lineage
              : Lineage::Of(persistence_->history(), std::max<uint64_t>(shard_.newest().epoch, 1));
  }
  KeepBacklog();
  feeds_.AwaitDiskForImages();
  Rest();
  return {};
}

/// Whether the state belongs to another shard than `epoch`. This node had a copy of that one
/// before, and other nodes have its data.
bool Replication::IsOfAnotherShard(uint64_t epoch) const {
  const RecordHeader newest = shard_.newest();
  return cluster_ && newest.sequence > 0 && ShardOfEpoch(newest.epoch) != ShardOfEpoch(epoch);
}

Result<void> Replication::Lead(uint64_t epoch) {
  TRY_VOID(GiveUpSync());
  if (IsOfAnotherShard(epoch)) {
    Log(LogLevel::kNotice, "The data of shard {} is given up: this node leads shard {}",
        ShardOfEpoch(shard_.newest().epoch), ShardOfEpoch(epoch));
    TRY_VOID(GiveUpState(FirstEpochOf(ShardOfEpoch(epoch)) - 1));
  }
  Lineage lineage = lineage_;
  const uint64_t newest = shard_.newest().sequence;
  lineage.CutAfter(newest);
  lineage.Add({Draw(), epoch, newest + 1});
  if (newest == 0) lineage = Lineage::Of(Draw(), epoch);
  TRY_VOID(SetLineage(std::move(lineage)));
  Rest();
  failover_.SetRole(Role::kPrimary);
  return {};
}

void Replication::BeginServing() {
  shard_.set_following(false);
  shard_.BeginTurn();
  const uint64_t epoch = lineage_.newest().epoch;
  if (!shard_.blank() && shard_.newest().epoch >= epoch) return;  // it has only paused
  if (shard_.blank()) shard_.BeginState();
  shard_.BeginEpoch(epoch);
  Log(LogLevel::kNotice, "Serving in epoch {} from record {} on", EpochNumber(epoch),
      shard_.newest().sequence);
}

void Replication::FollowInEpoch(const PeerAddress& primary, uint64_t epoch) {
  cluster_->epoch = epoch;
  rewind_to_.reset();  // another primary may continue where the last one did not
  FollowNow(primary);
}

void Replication::Rest() {
  if (!rewinds_) rewind_to_.reset();
  feeds_.DropAll("this node does not lead the shard now");
  diverged_.Stop();
  link_.reset();
  // A part of an image is not a state that could be asked for.
  if (const Result<void> given_up = GiveUpSync(); !given_up)
    Log(LogLevel::kWarning, "An unfinished full sync cannot be removed: {}",
        given_up.error().message);
  shard_.set_following(true);
  failover_.SetRole(Role::kReplica);
}

/// Has this copy return to the last record that it has in common with the primary, if its own files
/// lead there. Then it continues from there, and needs no image.
///   errors  kUnavailable  it does: the connection must be made again
Result<void> Replication::RewindInstead(const Welcome& welcome) {
  const uint64_t last = shard_.newest().sequence;
  const std::optional<uint64_t> common = welcome.lineage.CommonWith(lineage_, welcome.newest, last);
  if (!common || *common == 0 || *common == last || syncing_ || delayed_ != nullptr) return {};
  if (persistence_ == nullptr || !persistence_->CanRewind(*common)) return {};
  TRY_VOID(KeepDiverged(welcome));
  rewind_to_ = common;
  return Fail(Code::kUnavailable, "the records after {} are given up first", *common);
}

void Replication::StepRewind() {
  if (!std::exchange(rewinds_, true)) {
    cluster_->suspend();
    Rest();
  }
  const Result<bool> begun = persistence_->Rewind(*rewind_to_);
  if (begun) return;  // it is loading, or is about to
  Log(LogLevel::kWarning, "This copy cannot return to record {}: {}", *rewind_to_,
      begun.error().message);
  rewind_to_.reset();
  rewinds_ = false;
  events_.failed(begun.error());
}

Result<void> Replication::EndRewind() {
  Lineage lineage = lineage_;
  lineage.CutAfter(shard_.newest().sequence);
  rewind_to_.reset();
  rewinds_ = false;
  shard_.set_following(true);
  return SetLineage(std::move(lineage));
}

/// Refuses a peer that is not the primary of the epoch in which it is to be followed. Its records
/// may be those of a former primary.
Result<void> Replication::CheckEpoch(const Welcome& welcome) const {
  if (!cluster_) return {};
  const uint64_t epoch = welcome.lineage.newest().epoch;
  if (epoch < cluster_->epoch)
    return Fail(Code::kUnavailable, "it is in epoch {}, and epoch {} has begun", epoch,
                cluster_->epoch);
  // Nodes of build 3 feed replicas without being appointed.
  const RecordHeader own = newest();
  if (!syncing_ && own.epoch == epoch && own.sequence > welcome.newest &&
      !InjectBug(Bug::kFeedsUnappointed))
    return Fail(Code::kUnavailable,
                "it lacks record {} of its own epoch, so it has restarted since it was appointed",
                own.sequence);
  return {};
}

}  // namespace cloakroom
