#include "store/cluster/topology/proposer.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

constexpr TimeMs kAttemptMs = 250;
constexpr TimeMs kAttemptMaxMs = 5000;
constexpr TimeMs kPauseMs = 60;
constexpr TimeMs kPauseMaxMs = 2000;

void AddTo(std::vector<NodeId>& ids, NodeId id) {
  if (!HasNode(ids, id)) ids.push_back(id);
}

std::vector<NodeId> Without(const std::vector<NodeId>& ids, const std::vector<NodeId>& others) {
  std::vector<NodeId> left;
  std::copy_if(ids.begin(), ids.end(), std::back_inserter(left),
               [&others](NodeId id) { return !HasNode(others, id); });
  return left;
}

}  // namespace

Proposer::Proposer(Scheduler& scheduler, Random& random, uint64_t run, Events events)
    : random_(random),
      run_(run),
      events_(std::move(events)),
      timer_(scheduler.MakeTimer([this] { TimedOut(); })),
      attempt_ms_(kAttemptMs),
      pause_ms_(kPauseMs) {}

void Proposer::Saw(const Ballot& ballot) { seen_ = std::max(seen_, ballot.counter); }

void Proposer::Begin(TopologyDocumentPtr next, const TopologyDocumentPtr& fallback) {
  CHECK(!busy());
  DCHECK(seen_ >= ballot_.counter);  // no ballot is used twice
  DCHECK(!next || (newest_ && next->topology.version <= newest_->topology.version + 1));
  phase_ = Phase::kAsks;
  ballot_ = {.counter = ++seen_, .run = run_};
  next_ = std::move(next);
  known_ = newest_;
  asked_.clear();
  answered_.clear();
  refused_.clear();
  found_ballot_ = {};
  found_ = proposed_ = nullptr;
  extended_ms_ = 0;
  timer_->Start(attempt_ms_);
  if (newest_) return Ask(newest_->topology, newest_->topology.voters);
  if (fallback == nullptr) return;
  Ask(fallback->topology, fallback->topology.voters);
  Ask(fallback->topology, fallback->topology.voters_before);
}

void Proposer::Ask(const Topology& topology, const std::vector<NodeId>& voters) {
  RegisterMessage prepare{.kind = NodeMessageKind::kPrepare, .ballot = ballot_};
  if (known_) {
    prepare.version = known_->topology.version;
    prepare.author = known_->topology.author;
  }
  for (const NodeId voter : Without(voters, asked_)) {
    asked_.push_back(voter);
    events_.send(*topology.Find(voter), prepare);
  }
}

void Proposer::Promised(NodeId from, const RegisterMessage& message) {
  if (phase_ != Phase::kAsks || message.ballot != ballot_) return;
  const TopologyDocumentPtr& accepted = message.document ? message.document : known_;
  if (accepted == nullptr && message.other.counter > 0) return;
  AddTo(answered_, from);
  if (message.other > found_ballot_) {
    found_ballot_ = message.other;
    found_ = accepted;
  }
  Decide();
}

void Proposer::Decide() {
  if (found_ == nullptr) return;
  const Topology& found = found_->topology;
  if (newest_ &&
      (found.version <= newest_->topology.version || InjectBug(Bug::kIgnoresUnfinished))) {
    // A quorum has accepted the newest topology, so any quorum of its voters includes a node that
    // has it.
    Ask(newest_->topology, newest_->topology.voters);
    if (!found_->Is(*newest_) && !InjectBug(Bug::kIgnoresUnfinished)) return;
    if (!IsQuorum(answered_, newest_->topology.voters)) return;
    if (next_ && next_->topology.version == newest_->topology.version + 1) return Propose(next_);
    Finish();
    return events_.idle(true);
  }
  Ask(found, found.voters);
  Ask(found, found.voters_before);
  const bool has_quorums =
      IsQuorum(answered_, found.voters) && IsQuorum(answered_, found.voters_before);
  if (!has_quorums && !InjectBug(Bug::kSkipsFoundQuorums)) return;
  // The topology found may already be chosen, so proposing a different one could undo it.
  Propose(found_);
}

void Proposer::Propose(TopologyDocumentPtr document) {
  // Each ballot proposes one topology: either the one found at the voters, or the successor of a
  // chosen one.
  DCHECK(phase_ == Phase::kAsks);
  DCHECK(document == found_ ||
         (found_->Is(*newest_) && document->topology.voters_before == found_->topology.voters));
  DCHECK(!newest_ || document->topology.version > newest_->topology.version);
  // A topology is proposed only after a quorum of the previous voters has promised the ballot.
  DCHECK(IsQuorum(answered_, document->topology.voters_before));
  phase_ = Phase::kProposes;
  proposed_ = std::move(document);
  answered_.clear();
  refused_.clear();
  const Topology& topology = proposed_->topology;
  std::vector<NodeId> voters = topology.voters;
  for (const NodeId voter : topology.voters_before) AddTo(voters, voter);
  for (const NodeId voter : voters)
    events_.send(*topology.Find(voter),
                 {.kind = NodeMessageKind::kAccept, .ballot = ballot_, .document = proposed_});
}

// A topology is chosen by quorums of both the old and the new voters. The old voters rule out a
// competing successor. The new voters must store it, because the old ones may be shut down next.
bool Proposer::IsChosen() const {
  const Topology& topology = proposed_->topology;
  return (IsQuorum(answered_, topology.voters_before) || InjectBug(Bug::kIgnoresFormerVoters)) &&
         (IsQuorum(answered_, topology.voters) || InjectBug(Bug::kIgnoresNewVoters));
}

bool Proposer::CanBeChosen() const {
  const Topology& topology = proposed_->topology;
  return IsQuorum(Without(topology.voters, refused_), topology.voters) &&
         IsQuorum(Without(topology.voters_before, refused_), topology.voters_before);
}

void Proposer::Accepted(NodeId from, const RegisterMessage& message) {
  if (phase_ != Phase::kProposes || message.ballot != ballot_) return;
  AddTo(answered_, from);
  if (!IsChosen()) return;
  Finish();
  events_.chosen(ballot_, proposed_);
}

void Proposer::Finish() {
  phase_ = Phase::kIdle;
  timer_->Stop();
  Rest();
}

void Proposer::Rest() {
  DCHECK(!busy());
  attempt_ms_ = kAttemptMs;
  pause_ms_ = kPauseMs;
}

void Proposer::Refused(NodeId from, const RegisterMessage& message) {
  if (message.ballot != ballot_) return;
  AddTo(refused_, from);
  // A rejected Prepare means that the ballot is outdated. After a rejected Accept, the other voters
  // may still form the quorums.
  if (phase_ == Phase::kAsks || (phase_ == Phase::kProposes && !CanBeChosen())) Pause();
}

void Proposer::OnTopologyChanged(TopologyDocumentPtr newest) {
  DCHECK(!newest_ || newest->topology.version > newest_->topology.version);
  newest_ = std::move(newest);
  // A paused attempt is obsolete too, because the competing proposer that it waited for has
  // succeeded.
  const bool overtaken =
      phase_ == Phase::kAsks || phase_ == Phase::kPauses ||
      (phase_ == Phase::kProposes && proposed_->topology.version <= newest_->topology.version);
  if (!overtaken) return;
  phase_ = Phase::kIdle;
  timer_->Stop();
}

void Proposer::TimedOut() {
  if (phase_ == Phase::kPauses) {
    phase_ = Phase::kIdle;
    return events_.idle(false);
  }
  if (const TimeMs delay_ms = events_.disk_delay_ms(); delay_ms > extended_ms_)
    return timer_->Start(delay_ms - std::exchange(extended_ms_, delay_ms));
  attempt_ms_ = std::min(2 * attempt_ms_, kAttemptMaxMs);
  Pause();
}

void Proposer::Pause() {
  phase_ = Phase::kPauses;
  // With a shorter pause, the next attempt would preempt the competing proposer before it finishes.
  const TimeMs least_ms = pause_ms_ / 3;
  timer_->Start(least_ms + static_cast<TimeMs>(
                               random_.Below(static_cast<uint64_t>(pause_ms_ - least_ms) + 1)));
  pause_ms_ = std::min(2 * pause_ms_, kPauseMaxMs);
}

Result<TopologyDocumentPtr> SuccessorOf(const Topology& before, Topology next, uint64_t author) {
  next.cluster = before.cluster;
  next.version = before.version + 1;
  next.author = author;
  next.voters_before = before.voters;
  next.list = next.voters == before.voters ? before.list : next.version;
  return EncodeTopology(std::move(next));
}

}  // namespace cloakroom
