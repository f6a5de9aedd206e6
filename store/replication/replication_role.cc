// Which role a start gives the node, and how a replica takes the role of the primary over.

#include <algorithm>
#include <utility>

#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/replication/replication.h"

namespace cloakroom {
namespace {

// Longer than a machine is up. So no process can ask with a later time than the next one.
constexpr int64_t kLifeUs = int64_t{1} << 48;
constexpr int64_t kAskedFromMaxUs = int64_t{1} << 62;

}  // namespace

Result<void> Replication::Start(const std::optional<PeerAddress>& primary) {
  TRY_VOID(StartFrom(primary));
  if (!shard_.following()) shard_.clock().Lead();
  return {};
}

/// The role that a failover has left on disk counts more than the configuration, unless that has
/// changed since.
Result<void> Replication::StartFrom(const std::optional<PeerAddress>& primary) {
  const RecordHeader newest = shard_.newest();
  configured_ = primary;
  if (env_.disk != nullptr && persistence_ != nullptr) {
    TRY(const std::optional<ReplicationState> state,
        LoadReplicationState(*env_.disk, persistence_->options().directory));
    if (state && !InjectBug(Bug::kForgetsHandOver)) kept_role_ = state->role;
    // A person who gives the node another state wants the node to serve it.
    const bool outdated =
        kept_role_ && (persistence_->state_given() || kept_role_->configured != primary);
    // Without a log the files do not say whose state it is. But the replica that was asked to take
    // over must recognise this node.
    const bool asks = kept_role_ && !outdated && kept_role_->successor && !kept_role_->taken &&
                      !persistence_->options().log;
    const bool known = state && (asks || state->log == persistence_->history());
    lineage_ = known ? state->lineage
                     : Lineage::Of(persistence_->history(), std::max<uint64_t>(newest.epoch, 1));
    if (outdated) TRY_VOID(SetState(lineage_, std::nullopt));
    TRY_VOID(
        ResumeDelayed(known, kept_role_ ? kept_role_->successor.has_value() : primary.has_value()));
  }
  if (kept_role_) return ResumeRole();
  if (primary) {
    Follow(*primary);
    return {};
  }
  return BeginAsPrimary();
}

/// Continues in the role that the process before had.
Result<void> Replication::ResumeRole() {
  const std::optional<PeerAddress> successor = kept_role_->successor;
  if (successor && !kept_role_->taken) return AskAgain();
  if (successor) {
    Log(LogLevel::kWarning,
        "A failover has made this node a replica of {}:{}, which counts more than what the "
        "configuration said then. REPLICAOF changes it",
        successor->host, successor->port);
    FollowNow(*successor);
    events_.role_changed(&*successor);
    return {};
  }
  Log(LogLevel::kWarning,
      "A failover has made this node a primary, which counts more than what the configuration said "
      "then. REPLICAOF changes it");
  events_.role_changed(nullptr);
  return BeginAsPrimary();
}

Result<void> Replication::AskAgain() {
  const PeerAddress successor = *kept_role_->successor;
  FailoverRole again = *kept_role_;
  again.asked_from_us = std::min(again.asked_from_us + kLifeUs, kAskedFromMaxUs);
  TRY_VOID(SetState(lineage_, again));
  node_ = again.node;
  Log(LogLevel::kWarning,
      "Failover: before the start {}:{} was asked to take over. Writes are refused until it is "
      "known who the primary is, or FAILOVER ABORT or REPLICAOF decides it",
      successor.host, successor.port);
  KeepBacklog();
  shard_.set_following(true);
  events_.role_changed(nullptr);
  failover_.Resume(successor, again.forced, again.asked_from_us);
  return {};
}

Result<void> Replication::NoteConfigured(const std::optional<PeerAddress>& primary) {
  configured_ = primary;
  if (!kept_role_) return {};
  FailoverRole role = *kept_role_;
  role.configured = primary;
  return SetState(lineage_, std::move(role));
}

/// What a start must know if a failover has made this node the primary. The configuration alone
/// says it where it names no primary.
std::optional<FailoverRole> Replication::PrimaryRole() const {
  if (!configured_) return std::nullopt;
  FailoverRole role;
  role.configured = configured_;
  return role;
}

// Failover::Node

std::unique_ptr<ReplicaLink> Replication::Ask(const PeerAddress& replica) {
  return MakeLink(replica);
}

Result<void> Replication::NoteAsked(const PeerAddress& replica, bool forced) {
  FailoverRole role{.configured = configured_, .successor = replica, .node = node_};
  role.asked_from_us = failover_.asked_from_us();
  role.forced = forced;
  return SetState(lineage_, std::move(role));
}

void Replication::NoteNotAsked() {
  if (!kept_role_ || !kept_role_->successor) return;
  if (const Result<void> ended = SetState(lineage_, PrimaryRole()); !ended)
    Log(LogLevel::kWarning, "A start would ask it again to take over: {}", ended.error().message);
}

void Replication::StopServing() {
  shard_.set_following(true);
  feeds_.DropAll("nobody knows who the primary is");
}

/// The state may be that of a start, which has lost records that replicas have. So the node begins
/// a history.
Result<void> Replication::ServeAgain() {
  shard_.set_following(false);
  Result<void> begun = BeginAsPrimary();
  if (!begun) shard_.set_following(true);
  return begun;
}

Result<void> Replication::AbortFailover() {
  failover_.Abort();
  return PromoteAs(PrimaryRole());
}

void Replication::TakenOver() {
  link_ = failover_.TakenOver();
  link_->set_options(LinkOptions());
  shard_.set_following(true);
  const PeerAddress& primary = link_->primary();
  FailoverRole taken = *kept_role_;  // NoteAsked has set it
  taken.taken = true;
  if (const Result<void> noted = SetState(lineage_, taken); !noted)
    Log(LogLevel::kWarning, "A start would ask it again to take over: {}", noted.error().message);
  Log(LogLevel::kNotice, "Failover: {}:{} has taken over", primary.host, primary.port);
  events_.role_changed(&primary);
  events_.hold_writes(false);
}

// The replica that takes over.

void Replication::AnswerTakeOverRequests() {
  feeds_.AnswerTakeOverRequests([this](const Hello& primary) { return TakeOverFrom(primary); });
}

/// Takes over, or denies that this node has taken over or will. After a denial the other node
/// continues as the primary.
///   errors  kLoading  there is no answer yet: the other node asks again
Result<void> Replication::TakeOverFrom(const Hello& primary) {
  const int64_t asked_us = primary.take_over->asked_us;
  if (primary.node == asker_ && asked_us < asked_us_)
    return Fail(Code::kLoading, "it has asked again since");
  asker_ = primary.node;
  asked_us_ = asked_us;
  if (syncing_) return Fail(Code::kLoading, "a full sync is under way here");
  const uint64_t last = shard_.newest().sequence;
  const std::optional<uint64_t> common = lineage_.CommonWith(primary.lineage, last, primary.last);
  const uint64_t needed = primary.take_over->forced ? std::min(last, primary.last) : primary.last;
  // An empty state has no history in common with what this node has made of it since.
  if (needed > 0 && common.value_or(0) < needed)
    return Fail(Code::kUnavailable, "the replica has record {} of this history, of {}",
                common.value_or(0), primary.last);
  if (!is_replica()) return {};  // it has taken over before, and is asked again
  if (link_ != nullptr && link_->online() && link_->session()->welcome().node != primary.node) {
    // If this node has taken over before, it has handed the role on since.
    if (lineage_.newest().epoch > primary.lineage.newest().epoch) return {};
    return Fail(Code::kUnavailable, "the replica follows another primary");
  }
  TRY_VOID(PromoteAs(PrimaryRole()));
  events_.role_changed(nullptr);
  return {};
}

}  // namespace cloakroom
