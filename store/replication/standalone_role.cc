#include "store/replication/standalone_role.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

// Each restart advances the timestamps of takeover requests by more than any machine's uptime, so
// that a new process's requests always sort after those of its predecessor.
constexpr int64_t kUptimeMaxUs = int64_t{1} << 48;
constexpr int64_t kAskedFromMaxUs = int64_t{1} << 62;

}  // namespace

StandaloneRole::StandaloneRole(Clock& clock, Shard& shard, Replication& replication, Events events)
    : shard_(shard),
      replication_(replication),
      lineage_(replication.kept_lineage()),
      events_(std::move(events)),
      failover_(clock, shard, replication.streams(), *this) {
  replication_.SetDirector(this);
}

StandaloneRole::~StandaloneRole() { replication_.SetDirector(nullptr); }

// Choosing the role at startup

void StandaloneRole::Configure(const std::optional<PeerAddress>& primary) {
  configured_ = primary;
  // Start reports an unreadable file.
  const std::optional<ReplicationState> stored = lineage_.Read().value_or(std::nullopt);
  if (stored && stored->role && !stored->role->successor && stored->role->Overrides(primary))
    events_.role_changed(nullptr);
}

Result<void> StandaloneRole::Start() {
  TRY_VOID(Load());
  TRY_VOID(replication_.starvation().Load());
  if (replication_.primary_link() != nullptr) return {};  // REPLICAOF came during loading
  if (const std::optional<FailoverRole>& kept = lineage_.role())
    TRY_VOID(ResumeRole(*kept));
  else if (configured_)
    Follow(*configured_);
  else
    TRY_VOID(BeginAsPrimary());
  if (shard_.following()) return {};
  shard_.clock().Lead();
  EndStarvation();
  return {};
}

/// Loads the replication state saved by the previous process. A saved role overrides the
/// configuration, unless the configuration has changed since, or REPLICAOF came during loading.
Result<void> StandaloneRole::Load() {
  TRY(const std::optional<ReplicationState> stored, lineage_.Read());
  const bool follows = replication_.primary_link() != nullptr;
  bool outdated = false;
  bool asks = false;
  if (stored && stored->role) {
    const FailoverRole& kept = *stored->role;
    const Persistence& persistence = *replication_.persistence();
    // Do not follow a successor after a restore, because the operator wants the node to serve that
    // data.
    outdated =
        follows || !kept.Overrides(configured_) || (kept.successor && persistence.state_given());
    // Without a log, the data files do not identify their history. Keep the saved lineage anyway,
    // because the replica that was asked to take over must recognize this node.
    asks = !outdated && kept.successor && !kept.taken && !persistence.options().log;
  }
  const bool known = lineage_.Resume(stored, asks);
  if (outdated || InjectBug(Bug::kForgetsHandOver)) TRY_VOID(lineage_.SetRole(std::nullopt));
  const std::optional<FailoverRole>& kept = lineage_.role();
  return replication_.delay().Resume(known,
                                     follows || (kept ? kept->successor : configured_).has_value());
}

/// Resumes the role that the node had before the restart.
Result<void> StandaloneRole::ResumeRole(FailoverRole kept) {
  const std::optional<PeerAddress> successor = kept.successor;
  if (successor && !kept.taken) return AskAgain(*successor, std::move(kept));
  if (successor) {
    Log(LogLevel::kWarning,
        "A failover has made this node a replica of {}:{}, which overrides the configuration. Use "
        "REPLICAOF to change the role",
        successor->host, successor->port);
    BeginAsReplica(*successor);
    events_.role_changed(&*successor);
    return {};
  }
  LogOverride();
  events_.role_changed(nullptr);
  return BeginAsPrimary();
}

/// Says that this primary's saved role overrides the configuration, if it does.
void StandaloneRole::LogOverride() const {
  if (!lineage_.role() || !configured_) return;
  Log(LogLevel::kWarning,
      "This node was promoted, so it stays a primary across restarts, although its configuration "
      "has 'replicaof {0} {1}'. To make it follow again, run REPLICAOF {0} {1}, which replaces its "
      "data. Otherwise remove that option",
      configured_->host, configured_->port);
}

Result<void> StandaloneRole::AskAgain(const PeerAddress& successor, FailoverRole kept) {
  kept.asked_from_us = std::min(kept.asked_from_us + kUptimeMaxUs, kAskedFromMaxUs);
  TRY_VOID(lineage_.SetRole(kept));
  replication_.set_node(kept.node);
  Log(LogLevel::kWarning,
      "Failover: before the restart, {}:{} was asked to take over. Writes are refused until it "
      "answers, or until you run FAILOVER ABORT or REPLICAOF",
      successor.host, successor.port);
  replication_.KeepBacklog();
  shard_.BeginFollowing();
  events_.role_changed(nullptr);
  failover_.Resume(successor, kept.forced, kept.asked_from_us);
  return {};
}

Result<void> StandaloneRole::BeginAsPrimary() {
  if (!InjectBug(Bug::kKeepsHistoryAtStart)) TRY_VOID(replication_.BeginHistory());
  const uint64_t epoch = lineage_.get().newest().epoch;
  if (epoch > shard_.newest().epoch) shard_.BeginEpoch(epoch);
  return {};
}

void StandaloneRole::BeginAsReplica(const PeerAddress& primary) {
  failover_.SetRole(Role::kReplica);
  replication_.Follow(primary);
}

/// Ends the sessions of a new primary that was a starved replica.
void StandaloneRole::EndStarvation() {
  if (!replication_.starvation().holds()) return;
  shard_.BeginIteration();
  WriteBatch batch = replication_.RevokeOutdatedSessions(
      "this replica had stopped following because a disk was full");
  if (!batch.empty()) shard_.Commit(batch);
  replication_.starvation().End();
}

bool StandaloneRole::BeforeSending() {
  replication_.starvation().Save();
  return failover_.Step();
}

// Operator commands

Result<void> StandaloneRole::RecordConfigured(const std::optional<PeerAddress>& primary) {
  configured_ = primary;
  std::optional<FailoverRole> kept = lineage_.role();
  if (!kept) return {};
  if (!kept->successor)
    return lineage_.SetRole(replication_.is_replica() ? std::nullopt : PrimaryRole());
  kept->configured = primary;
  return lineage_.SetRole(std::move(kept));
}

void StandaloneRole::Follow(const PeerAddress& primary) {
  CHECK(role() != Role::kHandingOver);
  const ReplicaLink* const link = replication_.primary_link();
  if (link != nullptr && link->primary() == primary) return;
  if (lineage_.role())
    if (const Result<void> ended = lineage_.SetRole(std::nullopt); !ended)
      Log(LogLevel::kWarning,
          "Cannot save the role, so a restart would restore the previous one: {}",
          ended.error().message);
  BeginAsReplica(primary);
}

Result<void> StandaloneRole::Promote() {
  const Persistence* const persistence = replication_.persistence();
  if (persistence == nullptr || persistence->options().keeps()) return PromoteAs(PrimaryRole());
  // A node without persistence may have a read-only or shared directory. That must not prevent the
  // replacement of a dead primary.
  const Result<void> promoted = PromoteAs(PrimaryRole());
  if (promoted) return {};
  TRY_VOID(PromoteAs(std::nullopt));
  Log(LogLevel::kWarning,
      "Cannot save the role, so remove replicaof from the configuration, or a restart makes this "
      "node a replica again: {}",
      promoted.error().message);
  return {};
}

/// Promotes this replica to primary, and saves `role` for the next startup.
Result<void> StandaloneRole::PromoteAs(const std::optional<FailoverRole>& role) {
  if (!replication_.is_replica()) return {};
  ApplyDelay& delay = replication_.delay();
  if (delay.holds_records())
    return Fail(Code::kInvalid,
                "Records {} to {} are delayed here (replica-apply-delay): PROMOTE ALL applies them "
                "first, PROMOTE NONE skips them, PROMOTE UNTIL applies some",
                shard_.newest().sequence + 1, delay.newest().sequence);
  delay.Drop("this node was promoted");
  TRY_VOID(replication_.GiveUpSync());
  const uint64_t first = shard_.newest().sequence + 1;
  const uint64_t epoch = lineage_.NewestEpoch() + 1;
  TRY_VOID(lineage_.Set(lineage_.Branch(epoch), role));
  replication_.Unfollow();
  failover_.SetRole(Role::kPrimary);
  shard_.EndFollowing();
  if (shard_.blank()) shard_.BeginState();
  shard_.BeginIteration();
  shard_.BeginEpoch(epoch);
  EndStarvation();
  replication_.streams().DropGreeted("this node was promoted");
  delay.StopPromoting();
  Log(LogLevel::kNotice,
      "Promoted to primary in epoch {}, starting at record {} with history id {}", epoch, first,
      HistoryText(lineage_.get().newest().history));
  LogOverride();
  return {};
}

Result<bool> StandaloneRole::PromoteAt(const PromotionPoint& point) {
  ApplyDelay& delay = replication_.delay();
  if (replication_.primary_link() != nullptr && !replication_.syncing() && delay.holds_records()) {
    TRY_VOID(delay.BeginPromotion({point, [this] { return Promote(); }, events_.promoted}));
    return false;
  }
  if (point.before_flush)
    return Fail(Code::kUnavailable, "the delayed records contain no flush to skip");
  TRY_VOID(Promote());
  return true;
}

// The primary's side of a failover

void StandaloneRole::BeginFailover(const FailoverRequest& request) {
  failover_.Begin(request);
  replication_.Wake();
}

Result<void> StandaloneRole::AbortFailover() {
  failover_.Abort();
  return PromoteAs(PrimaryRole());
}

/// Returns the role to save when this node is promoted. Nothing needs saving if the configuration
/// already makes it a primary.
std::optional<FailoverRole> StandaloneRole::PrimaryRole() const {
  if (!configured_) return std::nullopt;
  FailoverRole role;
  role.configured = configured_;
  if (const ReplicaLink* const link = replication_.primary_link();
      link != nullptr && this->role() == Role::kReplica)
    role.former = link->primary();
  else if (lineage_.role())
    role.former = lineage_.role()->former;
  return role;
}

void StandaloneRole::AdjustLink(ReplicaLink::Options& options) const {
  if (role() == Role::kHandingOver || role() == Role::kInDoubt)
    options.timeout_ms = replication_.options().take_over_ms;
}

Result<void> StandaloneRole::RecordAsked(const PeerAddress& replica, bool forced) {
  FailoverRole role{.configured = configured_, .successor = replica, .node = replication_.node()};
  role.asked_from_us = failover_.asked_from_us();
  role.forced = forced;
  return lineage_.SetRole(std::move(role));
}

void StandaloneRole::RecordNotAsked() {
  const std::optional<FailoverRole>& kept = lineage_.role();
  if (!kept || !kept->successor) return;
  if (const Result<void> ended = lineage_.SetRole(PrimaryRole()); !ended)
    Log(LogLevel::kWarning,
        "Cannot save the role, so a restart would repeat the failover request: {}",
        ended.error().message);
}

void StandaloneRole::StopServing() {
  shard_.BeginFollowing();
  replication_.streams().DropAll("the primary is unknown");
}

/// Resumes as the primary with a new history, because a restart may have lost records that the
/// replicas still have.
Result<void> StandaloneRole::ServeAgain() {
  shard_.EndFollowing();
  Result<void> begun = BeginAsPrimary();
  if (!begun) shard_.BeginFollowing();
  return begun;
}

void StandaloneRole::TakenOver() {
  replication_.FollowOver(failover_.TakenOver());
  const PeerAddress& primary = replication_.primary_link()->primary();
  std::optional<FailoverRole> kept = lineage_.role();
  // The role was saved before the replica was asked to take over.
  CHECK(kept.has_value());
  kept->taken = true;
  if (const Result<void> recorded = lineage_.SetRole(std::move(kept)); !recorded)
    Log(LogLevel::kWarning,
        "Cannot save the role, so a restart would repeat the failover request: {}",
        recorded.error().message);
  Log(LogLevel::kNotice, "Failover: {}:{} has taken over", primary.host, primary.port);
  events_.role_changed(&primary);
  events_.hold_writes(false);
}

// The replica's side of a failover

Result<void> StandaloneRole::TakeOverFrom(const Hello& primary) {
  const ReplicaLink* const link = replication_.primary_link();
  if (link != nullptr && link->online() && link->session()->welcome().node != primary.node) {
    // A higher epoch means that this node took over earlier, and has since passed the role on.
    if (lineage_.get().newest().epoch > primary.lineage.newest().epoch) return {};
    return Fail(Code::kUnavailable, "the replica follows another primary");
  }
  TRY_VOID(PromoteAs(PrimaryRole()));
  events_.role_changed(nullptr);
  return {};
}

}  // namespace cloakroom
