#include "store/replication/cluster_replica.h"

#include <algorithm>

#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/cluster/topology/topology.h"
#include "store/persistence/rollback_mark.h"

namespace cloakroom {

Result<void> ClusterReplica::Begin(ClusterMember& member) {
  member_ = &member;
  replication_.SetDirector(this);
  PersistedLineage& lineage = replication_.kept_lineage();
  TRY(std::optional<ReplicationState> stored, lineage.Read());
  if (stored) stored->role.reset();  // only the topology gives a role
  lineage.Resume(stored, /*ignore_history=*/false);
  TRY(const std::optional<RecordHeader> mark,
      LoadRollbackMark(disk_, replication_.persistence()->options().directory));
  if (mark)
    rollback_ = mark->sequence > 0 && newest() == Position{mark->epoch, mark->sequence}
                    ? Rollback::kDone
                    : Rollback::kMissed;
  replication_.KeepBacklog();
  replication_.streams().AwaitDiskForSnapshots();
  LeaveRole();
  return {};
}

ShardHost::Position ClusterReplica::newest() const {
  const RecordHeader newest = shard_.newest();
  // An empty replica may remember the epoch of a state that it has given up.
  if (newest.sequence == 0 || replication_.syncing()) return {};
  return {.epoch = newest.epoch, .sequence = newest.sequence};
}

/// Whether the state belongs to another shard than `epoch`. This node had a replica of that one
/// before, and other nodes have its data.
bool ClusterReplica::IsOfAnotherShard(uint64_t epoch) const {
  const RecordHeader newest = shard_.newest();
  return newest.sequence > 0 && ShardOfEpoch(newest.epoch) != ShardOfEpoch(epoch);
}

void ClusterReplica::Rest() {
  // What waits for other replicas must not be answered here.
  shard_.replica_acks().set_commit_index(0);
  LeaveRole();
}

/// Neither leads nor follows. The state stays as it is.
void ClusterReplica::LeaveRole() {
  if (!rewinds_) rewind_to_.reset();
  replication_.streams().DropAll("this node is not the shard's primary");
  replication_.Unfollow();
  // A partial snapshot is not a usable state.
  if (const Result<void> given_up = replication_.GiveUpSync(); !given_up)
    Log(LogLevel::kWarning, "An unfinished full sync cannot be removed: {}",
        given_up.error().message);
  shard_.BeginFollowing();
  role_ = Role::kReplica;
}

/// Removes the rollback mark once the shard has a primary whose state wins elections without it.
void ClusterReplica::EndRollback() {
  const ReplicaLink* const link = replication_.primary_link();
  const bool follows = replication_.syncing() || (link != nullptr && link->online());
  const bool has_led = first_own_ && (!shard_.durability().has_journal() ||
                                      shard_.HasReached(AckLevel::kDisk, *first_own_));
  if ((!follows && !has_led) || HasHungDisk()) return;
  rollback_ = Rollback::kNone;
  const std::string& directory = replication_.persistence()->options().directory;
  if (const Result<void> removed = RemoveRollbackMark(disk_, directory); !removed)
    Log(LogLevel::kWarning, "The rollback mark cannot be removed: {}", removed.error().message);
}

// As the primary

bool ClusterReplica::Lead(uint64_t epoch) {
  events_.appointed();
  if (const Result<void> begun = BeginHistory(epoch); !begun) {
    Log(LogLevel::kWarning, "This node cannot become the shard's primary: {}",
        begun.error().message);
    return false;
  }
  LeaveRole();  // it makes no record before SetServing
  role_ = Role::kPrimary;
  return true;
}

Result<void> ClusterReplica::BeginHistory(uint64_t epoch) {
  TRY_VOID(replication_.GiveUpSync());
  if (IsOfAnotherShard(epoch)) {
    Log(LogLevel::kNotice,
        "The data of shard {} is discarded: this node is the primary of shard {}",
        ShardOfEpoch(shard_.newest().epoch), ShardOfEpoch(epoch));
    TRY_VOID(replication_.GiveUpState(FirstEpochOf(ShardOfEpoch(epoch)) - 1));
  }
  PersistedLineage& lineage = replication_.kept_lineage();
  return lineage.Set(lineage.Branch(epoch));
}

void ClusterReplica::SetServing(bool serves) {
  if (!serves) return shard_.BeginFollowing();
  shard_.EndFollowing();
  shard_.BeginIteration();
  const uint64_t epoch = replication_.lineage().newest().epoch;
  if (!shard_.blank() && shard_.newest().epoch >= epoch) return;  // it has only paused
  if (shard_.blank()) shard_.BeginState();
  shard_.BeginEpoch(epoch);
  if (rollback_ != Rollback::kNone) {
    first_own_ = shard_.newest().sequence;
    shard_.durability().NeedDisk(*first_own_, SyncFor::kReply);
  }
  Log(LogLevel::kNotice, "Serving in epoch {} from record {} on", EpochNumber(epoch),
      shard_.newest().sequence);
}

/// Only the process that was appointed is sure to have all that the shard has committed.
bool ClusterReplica::ServesReplicas() const {
  return role_ == Role::kPrimary || InjectBug(Bug::kServesUnappointed);
}

void ClusterReplica::PropagateAcks() {
  if (rollback_ != Rollback::kNone) EndRollback();
  if (!member_->leads()) return;
  replication_.streams().ForEach([this](const ReplicationStreams::Replica& replica) {
    if (replica.member != 0 && replica.present)
      member_->Confirmed(replica.member, replica.incarnation, replica.ack.applied);
  });
  member_->Await(shard_.replica_acks().awaited());
  // The primary counts as an in-sync replica too.
  std::optional<uint64_t> committed = member_->CommitIndex();
  if (committed && shard_.durability().has_journal())
    committed = std::min(*committed, shard_.Reached(AckLevel::kOs));
  shard_.replica_acks().set_commit_index(committed);
}

uint64_t ClusterReplica::ConfirmedBy(NodeId node) const {
  uint64_t confirmed = 0;
  replication_.streams().ForEach([&](const ReplicationStreams::Replica& replica) {
    if (replica.member == node) confirmed = std::max(confirmed, replica.ack.applied);
  });
  return confirmed;
}

bool ClusterReplica::HasAnswered() const {
  const Durability& durability = shard_.durability();
  if (durability.Refuses()) return true;  // what the disk has not taken by now may never be there
  if (!shard_.HasReached(durability.promised(), shard_.newest().sequence)) return HasHungDisk();
  const ReplicaAcks& acks = shard_.replica_acks();
  return acks.IsCommitted(acks.awaited());
}

bool ClusterReplica::HasHungDisk() const {
  Persistence* const persistence = replication_.persistence();
  return persistence != nullptr && persistence->disk_watch().is_hung();
}

// While it follows

void ClusterReplica::Follow(NodeId /*primary*/, const PeerAddress& address, uint64_t epoch) {
  followed_epoch_ = epoch;
  rewind_to_.reset();  // another primary may continue where the last one did not
  role_ = Role::kReplica;
  replication_.Follow(address);
}

void ClusterReplica::AdjustLink(ReplicaLink::Options& options) const {
  constexpr TimeMs kRetryMs = 50;  // clients wait for the replicas to follow the next primary
  options.retry_ms = kRetryMs;
}

void ClusterReplica::CompleteGreeting(Hello& hello) const {
  hello.member = member_->node();
  hello.incarnation = member_->incarnation();
}

bool ClusterReplica::IsFresh(int64_t now_us) {
  constexpr int64_t kFreshUs = 3'000'000;  // longer than a failover takes
  if (replication_.syncing() || (HasHungDisk() && !member_->leads())) return false;
  const ReplicaLink* const link = replication_.primary_link();
  if (member_->leads())
    caught_up_us_ = now_us;
  else if (IsOfAnotherShard(FirstEpochOf(member_->shard())))
    caught_up_us_.reset();
  else if (link != nullptr && link->online())
    caught_up_us_ = link->caught_up_us();
  const bool is_fresh = caught_up_us_ && now_us - *caught_up_us_ < kFreshUs;
  was_fresh_ = was_fresh_ || is_fresh;
  return is_fresh;
}

/// Refuses a peer that is not the primary of the epoch in which it is to be followed. Its records
/// may be those of a former primary.
Result<void> ClusterReplica::CheckPrimary(const Welcome& welcome) const {
  const uint64_t epoch = welcome.lineage.newest().epoch;
  if (epoch < followed_epoch_)
    return Fail(Code::kUnavailable, "it is in epoch {}, and epoch {} has begun", epoch,
                followed_epoch_);
  // Nodes of build 3 stream to replicas without being appointed.
  const RecordHeader own = replication_.newest();
  if (!replication_.syncing() && own.epoch == epoch && own.sequence > welcome.newest &&
      !InjectBug(Bug::kServesUnappointed))
    return Fail(Code::kUnavailable,
                "it lacks record {} of its own epoch, so it has restarted since it was elected",
                own.sequence);
  return {};
}

Result<bool> ClusterReplica::PrepareFullSync(const Welcome& welcome) {
  TRY_VOID(RewindInstead(welcome));
  if (!MayGiveUpRecords())
    return Fail(Code::kUnavailable, "the replica is preparing a full resync");
  return !IsOfAnotherShard(welcome.lineage.newest().epoch);
}

/// Whether a full resync may replace the records. What this replica has confirmed in its
/// incarnation is counted on. So it begins a new incarnation, and connects again to say so.
bool ClusterReplica::MayGiveUpRecords() {
  if (newest().sequence == 0 || given_up_incarnation_ == member_->incarnation()) return true;
  if (member_->BeginNewIncarnation()) given_up_incarnation_ = member_->incarnation();
  return false;
}

// The return to an earlier record

/// Rolls back to the last record shared with the primary, if the local files allow it. Replication
/// then continues from there without a snapshot.
///   errors  kUnavailable  a rollback is needed first, and the link must reconnect
Result<void> ClusterReplica::RewindInstead(const Welcome& welcome) {
  const uint64_t last = shard_.newest().sequence;
  const std::optional<uint64_t> common =
      welcome.lineage.CommonWith(replication_.lineage(), welcome.newest, last);
  if (!common || *common == 0 || *common == last) return {};
  if (replication_.syncing() || replication_.delay().is_open()) return {};
  Persistence* const persistence = replication_.persistence();
  if (persistence == nullptr || !persistence->CanRewind(*common)) return {};
  // A rollback that fails stops the server.
  if (shard_.durability().Refuses())
    return Fail(Code::kUnavailable, "the disk must take writes before records can be discarded");
  TRY_VOID(replication_.KeepDiverged(welcome));
  rewind_to_ = common;
  return Fail(Code::kUnavailable, "the records after {} are discarded first", *common);
}

/// Continues the return that RewindInstead has asked for.
void ClusterReplica::BeforeReceiving() {
  if (!rewind_to_) return;
  const uint64_t last = *rewind_to_;
  if (!std::exchange(rewinds_, true)) {
    member_->Suspend();  // until Reloaded, this replica has no role
    LeaveRole();
  }
  const Result<bool> begun = replication_.persistence()->Rewind(last);
  if (begun) return;  // it is loading, or is about to
  Log(LogLevel::kWarning, "This replica cannot roll back to record {}: {}", last,
      begun.error().message);
  rewind_to_.reset();
  rewinds_ = false;
  events_.failed(begun.error());
}

Result<void> ClusterReplica::Reloaded() {
  rewind_to_.reset();
  rewinds_ = false;
  shard_.BeginFollowing();
  PersistedLineage& lineage = replication_.kept_lineage();
  TRY_VOID(lineage.Set(lineage.Cut()));
  member_->Begin(*this, true);
  return {};
}

}  // namespace cloakroom
