#include "store/replication/failover.h"

#include <string>
#include <utility>

#include "store/base/check.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr int64_t kAnswerSliceUs = 300;  // time per iteration for processing the replica's messages
constexpr int64_t kServeRetryUs = 1'000'000;  // the retry delay after a disk error

}  // namespace

std::optional<TakeOver> Failover::take_over_request() const {
  if (!attempt_) return std::nullopt;
  return TakeOver{asked_from_us_ + clock_.MonotonicUs(), attempt_->request.forced};
}

void Failover::Begin(const FailoverRequest& request) {
  CHECK(role_ == Role::kPrimary);
  role_ = Role::kHandingOver;
  attempt_ = Attempt{.request = request, .until_us = INT64_MAX};
  if (request.timeout_ms > 0) attempt_->until_us = clock_.MonotonicUs() + request.timeout_ms * 1000;
  Log(LogLevel::kNotice, "Failover: pausing writes until a replica has caught up");
  node_.HoldWrites(true);
}

void Failover::Resume(const PeerAddress& replica, bool forced, int64_t asked_from_us) {
  asked_from_us_ = asked_from_us;
  role_ = Role::kInDoubt;
  attempt_ = Attempt{.request = {.target = replica, .timeout_ms = 0, .forced = forced},
                     .until_us = INT64_MAX,
                     .state = FailoverState::kInProgress,
                     .asked = true};
  link_ = node_.Ask(replica);
}

void Failover::Abort() {
  CHECK(attempt_);
  if (!attempt_->asked)
    End("FAILOVER ABORT");
  else if (role_ == Role::kHandingOver)
    EnterDoubt();
}

void Failover::SetRole(Role role) {
  role_ = role;
  Stop();
}

void Failover::Stop() {
  attempt_.reset();
  link_.reset();
}

std::unique_ptr<ReplicaLink> Failover::TakenOver() {
  CHECK(state() == FailoverState::kInProgress);
  role_ = Role::kReplica;
  attempt_.reset();
  return std::move(link_);
}

bool Failover::Step() {
  if (state() == FailoverState::kInProgress) return AwaitAnswer();
  if (state() == FailoverState::kWaitingForSync) AwaitSync();
  return false;
}

/// Asks the first replica that has caught up to take over. If clients were promised durability on
/// disk, a replica with a log must also have synced the records.
void Failover::AwaitSync() {
  const FailoverRequest& request = attempt_->request;
  const int64_t now_us = clock_.MonotonicUs();
  const bool late = now_us >= attempt_->until_us;
  if (late && request.forced) {
    const bool settles = now_us - attempt_->until_us < 2 * kSettleUs;
    if (node_.RepliesAreSettled() || !settles) AskToTakeOver(*request.target);
    return;
  }
  const uint64_t newest = shard_.newest().sequence;
  const bool disk_counts = shard_.durability().promised() == AckLevel::kDisk;
  bool anybody = false;
  std::optional<PeerAddress> successor;
  streams_.ForEach([&](const ReplicationStreams::Replica& replica) {
    const PeerAddress address{replica.host, replica.port};
    const bool wanted = !request.target || *request.target == address;
    if (!wanted || !node_.CanLogIn(replica.ack)) return;
    anybody = true;
    const bool on_disk = !disk_counts || replica.ack.disk == 0 || replica.ack.disk >= newest;
    if (!successor && replica.present && replica.ack.applied >= newest && on_disk)
      successor = address;
  });
  if (successor && node_.RepliesAreSettled()) return AskToTakeOver(*successor);
  if (late) return End("no replica caught up in time");
  if (!anybody && !request.forced)
    End("the replica is disconnected, or would reject this node's credentials");
}

void Failover::AskToTakeOver(const PeerAddress& replica) {
  if (const Result<void> recorded = node_.RecordAsked(replica, attempt_->request.forced); !recorded)
    return End(recorded.error().message);
  Log(LogLevel::kNotice, "Failover: asking {}:{} to take over", replica.host, replica.port);
  link_ = node_.Ask(replica);
  attempt_->state = FailoverState::kInProgress;
}

bool Failover::AwaitAnswer() {
  ReplicaLink& link = *link_;
  const bool more = link.Step(kAnswerSliceUs);
  if (state() != FailoverState::kInProgress) return more;  // The replica has taken over.
  if (link.session() != nullptr) {
    if (link.session()->state() >= ReplicaSession::State::kWelcome) attempt_->asked = true;
    return more;
  }
  if (role_ == Role::kInDoubt) {
    // A replica that denied the request has not taken over, and will not unless asked again.
    if (link.last_end() == ReplicaLink::End::kDenied) EndDoubt();
    return more;
  }
  if (link.connecting()) return more;
  // A replica announces its takeover before acting as the primary. If it closed the connection
  // cleanly without an announcement, it has not taken over.
  if (attempt_->asked && link.last_end() == ReplicaLink::End::kBroken)
    EnterDoubt();
  else
    End(link.last_error());
  return more;
}

/// Reconnects to the failover target until it answers. Meanwhile no replica may follow this node,
/// because the target may already have newer records and would lose them.
void Failover::EnterDoubt() {
  Log(LogLevel::kWarning,
      "Failover: {}:{} was asked to take over and has not answered. Writes are refused until it "
      "answers, or until you run FAILOVER ABORT or REPLICAOF",
      link_->primary().host, link_->primary().port);
  role_ = Role::kInDoubt;
  node_.StopServing();
  node_.HoldWrites(false);
}

void Failover::EndDoubt() {
  const int64_t now_us = clock_.MonotonicUs();
  if (now_us < attempt_->retry_us) return;
  if (const Result<void> serves = node_.ServeAgain(); !serves) {
    attempt_->retry_us = now_us + kServeRetryUs;
    return Log(
        LogLevel::kWarning,
        "Failover: the replica has not taken over, but this node cannot resume as primary: {}",
        serves.error().message);
  }
  End(link_->last_error());
}

void Failover::End(std::string_view reason) {
  Log(LogLevel::kWarning, "Failover: aborted, this node remains the primary: {}", reason);
  SetRole(Role::kPrimary);
  node_.RecordNotAsked();
  node_.HoldWrites(false);
}

}  // namespace cloakroom
