#include "store/replication/cluster_replica.h"

#include <fmt/format.h>

#include <algorithm>

#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/cluster/topology/topology.h"
#include "store/persistence/rollback_mark.h"

namespace cloakroom {
namespace {

// How long a replica counts as up to date without a primary. A failover takes less time.
constexpr int64_t kFreshUs = 3'000'000;

}  // namespace

bool ClusterReplica::IsRestored() const { return replication_.persistence()->state_given(); }

Result<void> ClusterReplica::Begin(ClusterMember& member) {
  member_ = &member;
  replication_.SetDirector(this);
  TRY_VOID(ResumeLineage());
  TRY(const std::optional<RecordHeader> mark,
      LoadRollbackMark(disk_, replication_.persistence()->options().directory));
  if (mark)
    rollback_ = mark->sequence > 0 && newest() == Position{mark->epoch, mark->sequence}
                    ? Rollback::kDone
                    : Rollback::kMissed;
  replication_.KeepBacklog();
  replication_.streams().AwaitDiskForSnapshots();
  replication_.streams().SetLease([this] { return member_->MayAnswer() && !shard_.following(); });
  LeaveRole();
  return {};
}

Result<void> ClusterReplica::ResumeLineage() {
  PersistedLineage& lineage = replication_.kept_lineage();
  TRY(std::optional<ReplicationState> stored, lineage.Read());
  if (stored) stored->role.reset();  // In a cluster, only the topology determines the role.
  lineage.Resume(stored, /*ignore_history=*/false);
  return {};
}

ShardHost::Position ClusterReplica::newest() const {
  const RecordHeader newest = shard_.newest();
  // An empty replica may still remember the epoch of data that it has discarded.
  if (newest.sequence == 0 || replication_.syncing()) return {};
  return {.epoch = newest.epoch, .sequence = newest.sequence};
}

/// Whether the local data belongs to a different shard than `epoch` does. This node used to
/// replicate that shard, whose data other nodes still hold.
bool ClusterReplica::IsOfAnotherShard(uint64_t epoch) const {
  const RecordHeader newest = shard_.newest();
  return newest.sequence > 0 && ShardOfEpoch(newest.epoch) != ShardOfEpoch(epoch);
}

void ClusterReplica::Rest() {
  // A node without a role must not release replies that are waiting for replicas.
  shard_.replica_acks().set_commit_index(0);
  LeaveRole();
}

/// Stops acting as a primary or replica, without discarding the data.
void ClusterReplica::LeaveRole() {
  if (!rewinds_) rewind_to_.reset();
  replication_.streams().DropAll("this node is not the shard's primary");
  replication_.Unfollow();
  // A partial snapshot is not a usable state. If there is an older one, WatchSync returns to it.
  const Result<void> given_up =
      replication_.may_undo_sync() ? Result<void>() : replication_.GiveUpSync();
  if (!given_up)
    Log(LogLevel::kWarning, "Cannot discard the data of an unfinished full sync: {}",
        given_up.error().message);
  shard_.BeginFollowing();
  role_ = Role::kReplica;
}

/// Removes the rollback marker once the shard has a primary that would win elections without it.
void ClusterReplica::EndRollback() {
  const ReplicaLink* const link = replication_.primary_link();
  const bool follows = replication_.syncing() || (link != nullptr && link->online());
  const bool has_led = first_own_ && (!shard_.durability().has_journal() ||
                                      shard_.HasReached(AckLevel::kDisk, *first_own_));
  if ((!follows && !has_led) || HasHungDisk()) return;
  rollback_ = Rollback::kNone;
  const std::string& directory = replication_.persistence()->options().directory;
  if (const Result<void> removed = RemoveRollbackMark(disk_, directory); !removed)
    Log(LogLevel::kWarning, "Cannot remove the rollback marker file: {}", removed.error().message);
}

// Acting as the primary

bool ClusterReplica::Lead(uint64_t epoch) {
  events_.appointed();
  if (const Result<void> begun = BeginHistory(epoch); !begun) {
    Log(LogLevel::kWarning, "This node cannot become the shard's primary: {}",
        begun.error().message);
    return false;
  }
  LeaveRole();  // The node writes no log record until SetServing is called.
  role_ = Role::kPrimary;
  return true;
}

Result<void> ClusterReplica::BeginHistory(uint64_t epoch) {
  TRY_VOID(replication_.GiveUpSync());
  if (IsOfAnotherShard(epoch)) {
    Log(LogLevel::kNotice,
        "Discarding the local data of shard {}, because this node is now the primary of shard {}",
        ShardOfEpoch(shard_.newest().epoch), ShardOfEpoch(epoch));
    TRY_VOID(replication_.GiveUpState(FirstEpochOf(ShardOfEpoch(epoch)) - 1));
  }
  PersistedLineage& lineage = replication_.kept_lineage();
  return lineage.Set(lineage.Branch(epoch));
}

/// Returns the revocation of all sessions if this node has won the election only because the
/// in-sync replicas have lost records. The logouts since it left their set are then gone.
WriteBatch ClusterReplica::RevokeIfOutdated() const {
  const auto& replicas = member_->topology()->ShardWith(member_->node())->replicas;
  const auto own = std::ranges::find(replicas, member_->node(), &ShardReplica::node);
  if (!own->LacksLogouts(shard_.newest().epoch) || InjectBug(Bug::kOutdatedKeepsSessions))
    return {};
  return replication_.RevokeOutdatedSessions(
      "this node was out of sync, and has the newest data that is left");
}

void ClusterReplica::SetServing(bool serves) {
  if (!serves) return shard_.BeginFollowing();
  shard_.EndFollowing();
  shard_.BeginIteration();
  const uint64_t epoch = replication_.lineage().newest().epoch;
  // The primary is only resuming after a pause, so it needs no new epoch.
  if (!shard_.blank() && shard_.newest().epoch >= epoch) return;
  if (shard_.blank()) shard_.BeginState();
  shard_.BeginEpoch(epoch, RevokeIfOutdated());
  if (rollback_ != Rollback::kNone) {
    first_own_ = shard_.newest().sequence;
    shard_.durability().NeedDisk(*first_own_, SyncFor::kReply);
  }
  Log(LogLevel::kNotice, "Serving as the primary in epoch {}, starting at record {}",
      EpochNumber(epoch), shard_.newest().sequence);
}

/// Only the elected primary process is guaranteed to have every record that the shard committed.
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

TimeMs ClusterReplica::SinceAckMs(NodeId node) const {
  TimeMs since_ms = INT64_MAX;
  replication_.streams().ForEach([&](const ReplicationStreams::Replica& replica) {
    if (replica.member == node) since_ms = std::min(since_ms, replica.since_contact_ms);
  });
  return since_ms;
}

bool ClusterReplica::HasAnswered() const {
  const Durability& durability = shard_.durability();
  // Do not wait for records that a failing disk may never write.
  if (!durability.CanAccept(0, LogUse::kLogout)) return true;
  if (!shard_.HasReached(durability.promised(), shard_.newest().sequence) ||
      durability.AwaitsSync())
    return HasHungDisk();
  const ReplicaAcks& acks = shard_.replica_acks();
  return acks.IsCommitted(acks.awaited());
}

bool ClusterReplica::HasHungDisk() const {
  Persistence* const persistence = replication_.persistence();
  return persistence != nullptr && persistence->disk_watch().is_hung();
}

// Acting as a replica

void ClusterReplica::Follow(NodeId /*primary*/, const PeerAddress& address, uint64_t epoch) {
  followed_epoch_ = epoch;
  rewind_to_.reset();  // The new primary may not require the rollback that the old one did.
  role_ = Role::kReplica;
  replication_.Follow(address);
}

void ClusterReplica::AdjustLink(ReplicaLink::Options& options) const {
  // Reconnect quickly, because clients wait until the replicas follow the new primary.
  constexpr TimeMs kRetryMs = 50;
  options.retry_ms = kRetryMs;
  options.asks_for_echoes = true;
}

void ClusterReplica::CompleteGreeting(Hello& hello) const {
  hello.member = member_->node();
  hello.incarnation = member_->incarnation();
}

bool ClusterReplica::IsFresh(int64_t now_us) {
  const ReplicaLink* const link = replication_.primary_link();
  if (replication_.syncing() || rewinds_)
    complete_ms_ = 0;
  else if (link != nullptr && link->online())
    complete_ms_ = std::max(complete_ms_, link->session()->complete_ms());
  if (replication_.syncing() || (HasHungDisk() && !member_->leads())) return false;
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

bool ClusterReplica::IsCaughtUp(int64_t boot_us) {
  const ReplicaLink* const link = replication_.primary_link();
  if (member_->MayAnswer() || (member_->leads() && InjectBug(Bug::kServesKeysByRole)))
    confirmed_us_ = boot_us;
  else if (replication_.syncing() || IsOfAnotherShard(FirstEpochOf(member_->shard())))
    confirmed_us_ = 0;
  else if (link != nullptr)
    confirmed_us_ = std::max(confirmed_us_, link->ConfirmedUs());
  return confirmed_us_ != 0 && boot_us - confirmed_us_ < kFreshUs;
}

std::optional<TimeMs> ClusterReplica::CompleteAtMs() const {
  if (rewinds_ || shard_.loading() || newest().sequence == 0) return std::nullopt;
  return std::max(complete_ms_, shard_.newest().time_ms);
}

/// Rejects a peer that is not the primary of the expected epoch, because its records may come from
/// a former primary.
Result<void> ClusterReplica::CheckPrimary(const Welcome& welcome) const {
  const uint64_t epoch = welcome.lineage.newest().epoch;
  if (epoch < followed_epoch_)
    return Fail(Code::kUnavailable, "it is in epoch {}, and epoch {} has begun", epoch,
                followed_epoch_);
  // Following a peer that has lost records would discard them here too.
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

bool ClusterReplica::KeepsLastCopy(const Welcome& welcome) const {
  return member_->is_standby() && shard_.newest().sequence > 0 &&
         !IsOfAnotherShard(welcome.lineage.newest().epoch) && !InjectBug(Bug::kDropsCopyForResync);
}

bool ClusterReplica::ReloadLastCopy() {
  if (replication_.may_undo_sync()) {
    undo_sync_ms_ = 0;
    events_.wake();
  }
  return replication_.may_undo_sync() || rewinds_;
}

/// Returns to the last complete copy if a full resync makes no progress.
void ClusterReplica::WatchSync() {
  constexpr TimeMs kSyncTimeoutMs = 10'000;  // longer than a primary may be busy
  const std::optional<int64_t> received = received_us();
  const bool has_news = std::exchange(sync_received_us_, received) != received && received;
  if (!replication_.may_undo_sync() || has_news) undo_sync_ms_ = shard_.steady() + kSyncTimeoutMs;
  if (shard_.steady() < undo_sync_ms_ || replication_.persistence()->disk_watch().stalls()) return;
  rewinds_ = true;
  member_->Suspend();
  LeaveRole();
  if (const Result<void> begun = replication_.UndoSync(); !begun) events_.failed(begun.error());
}

/// Whether a full resync may replace the local records. The primary relies on this incarnation's
/// acknowledgements, so the replica first starts a new incarnation and reconnects to announce it.
bool ClusterReplica::MayGiveUpRecords() {
  if (newest().sequence == 0 || given_up_incarnation_ == member_->incarnation()) return true;
  if (member_->BeginNewIncarnation()) given_up_incarnation_ = member_->incarnation();
  return false;
}

// Rolling back to an earlier record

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
  // Check the disk first, because a failed rollback stops the server.
  if (shard_.durability().Refuses())
    return Fail(Code::kUnavailable, "the disk must take writes before records can be discarded");
  TRY_VOID(replication_.KeepDiverged(welcome));
  rewind_to_ = common;
  return Fail(Code::kUnavailable, "the records after {} are discarded first", *common);
}

/// Continues the rollback that RewindInstead requested.
void ClusterReplica::BeforeReceiving() {
  if (!rewind_to_) return WatchSync();
  const uint64_t last = *rewind_to_;
  if (!std::exchange(rewinds_, true)) {
    // The replica has no role until it has reloaded its data.
    member_->Suspend();
    LeaveRole();
  }
  const Result<bool> begun = replication_.persistence()->Rewind(last);
  if (begun) return;  // The replica is reloading its data, or is about to.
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
  TRY_VOID(ResumeLineage());
  PersistedLineage& lineage = replication_.kept_lineage();
  TRY_VOID(lineage.Set(lineage.Cut()));
  member_->Begin(*this, true);
  return {};
}

}  // namespace cloakroom
