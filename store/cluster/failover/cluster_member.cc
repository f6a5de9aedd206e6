#include "store/cluster/failover/cluster_member.h"

#include <algorithm>
#include <string>
#include <utility>

#include "store/base/check.h"
#include "store/base/hash.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/cluster/topology/features.h"
#include "store/cluster/topology/recovery_settings.h"
#include "store/cluster/topology/slot_placement.h"

namespace cloakroom {
namespace {

// How long a proposed topology change may stay pending before it is reconsidered.
constexpr TimeMs kPatienceMs = 3000;
// How long an election waits for other replicas if this replica has not caught up since it started.
// Its files may have lost records undetectably.
constexpr TimeMs kRestartedMs = 2000;
// After a replica's promotion fails, other replicas are preferred for this long.
constexpr TimeMs kUnfitMs = 10'000;

}  // namespace

ClusterMember::ClusterMember(const Env& env, Options options, Events events)
    : env_(env),
      started_us_(env.clock.BootUs()),
      options_(std::move(options)),
      boot_(HashBytes(env.clock.BootId(),
                      InjectBug(Bug::kTrustsCopiedDirectory) ? 0 : options_.directory_stamp)),
      events_(std::move(events)),
      leases_(env.clock),
      tick_(env.scheduler.MakeTimer([this] { Tick(); })),
      to_itself_timer_(env.scheduler.MakeTimer([this] {
        for (const ShardMessage& message : std::exchange(to_itself_, {})) Take(node(), {}, message);
      })) {}
ClusterMember::~ClusterMember() = default;

Result<std::unique_ptr<ClusterMember>> ClusterMember::Start(const Env& env, Options options,
                                                            Events events) {
  std::unique_ptr<ClusterMember> self(
      new ClusterMember(env, std::move(options), std::move(events)));
  TRY_VOID(self->StartRegister());
  return self;
}

Result<void> ClusterMember::StartRegister() {
  TRY(register_,
      TopologyRegister::Start(
          env_.clock, env_.scheduler, env_.disk, env_.random,
          {.directory = options_.directory, .seeds = {}, .patience_ms = kPatienceMs, .boot = boot_},
          {.send = events_.send,
           .changed = [this] { Changed(); },
           .received = [this](const PeerAddress& from,
                              const NodeMessage& message) { OnMessage(from, message); },
           .disk_hung_ms = [this] { return events_.disk_hung_ms(node()); },
           .check_sender = events_.check_sender,
           .failed = events_.failed}));
  lease_ = std::make_unique<Lease>(
      env_.clock, env_.scheduler, run(),
      Lease::Events{.send = [this](NodeId to, const ShardMessage& message) { Send(to, message); },
                    .refresh = [this] { register_->Refresh(); },
                    .gained =
                        [this](ShardId /*shard*/) {
                          if (host_ != nullptr) host_->Wake();
                        }});
  election_ = std::make_unique<Election>(
      env_.clock, leases_, node(),
      [this](NodeId to, const ShardMessage& message) { Send(to, message); });
  tick_->Start(0);
  return {};
}

void ClusterMember::Begin(ShardHost& host, bool state_is_whole) {
  DCHECK(host_ == nullptr);
  host_ = &host;
  const Topology* const received = register_->newest_received();
  const TopologyShard* const has = received == nullptr ? nullptr : received->ShardWith(node());
  TakeShard(has != nullptr ? has->id : ShardOfEpoch(host.newest().epoch), state_is_whole);
  if (topology() != nullptr) Direct();
}

/// Assigns the local replica to `shard`. `same_incarnation` means that it has lost no records.
void ClusterMember::TakeShard(ShardId shard, bool same_incarnation) {
  DCHECK(!leads() && followed_epoch_ == 0);
  shard_ = shard;
  const std::optional<ReplicaMark> known = register_->ReplicaOf(shard);
  mark_ = known.value_or(ReplicaMark{.shard = shard});
  // Fence off all epochs before that of the newest record, even if no voter has requested it.
  mark_.fenced_epoch = std::max(mark_.fenced_epoch, PositionHere().epoch);
  same_incarnation = same_incarnation && known && known->boot == boot_;
  if (!same_incarnation || mark_.incarnation == 0) mark_.incarnation = RandomId(env_.random);
  mark_.boot = boot_;
  new_incarnation_ = 0;
  KeepMark();
}

/// Returns the position of the replica's newest record, or an empty position if its data still
/// belongs to a previous shard.
ShardHost::Position ClusterMember::PositionHere() const {
  const ShardHost::Position newest = host_->newest();
  return ShardOfEpoch(newest.epoch) == shard_ ? newest : ShardHost::Position();
}

void ClusterMember::Suspend() {
  DCHECK(!leads());  // a primary never discards records
  host_ = nullptr;
  followed_epoch_ = 0;
  role_is_due_ = false;
}

void ClusterMember::Join(std::vector<PeerAddress> seeds) {
  joins_ = true;
  register_->SetSeeds(std::move(seeds));
}

void ClusterMember::KeepMark() {
  register_->KeepReplica(
      mark_, [this, incarnation = mark_.incarnation] { kept_incarnation_ = incarnation; });
}

/// A single-node cluster with this node's data. The shard keeps the id encoded in `epoch`.
Topology ClusterMember::Alone(uint64_t epoch) const {
  Topology first;
  TopologyNode self = options_.self;
  self.id = node();
  self.build = kNodeBuild;
  self.standby = false;
  first.nodes = {std::move(self)};
  first.settings = options_.settings;
  first.shards = {
      {.id = ShardOfEpoch(epoch),
       .epoch = epoch,
       .primary = node(),
       .run = run(),
       .replicas = {{.node = node(), .incarnation = mark_.incarnation, .in_sync = true}}}};
  first.slots = {{.first = 0, .last = kSlotCount - 1, .shard = ShardOfEpoch(epoch)}};
  return first;
}

Result<void> ClusterMember::Bootstrap() {
  if (host_ == nullptr) return Fail(Code::kLoading, "this node is loading its data");
  Topology first = Alone(std::max<uint64_t>(host_->newest().epoch, 1) + 1);
  if (const auto origin = DecodeTopology(std::string(host_->origin()))) {
    for (const auto& setting : (*origin)->topology.settings)
      if (SurvivesRecovery(setting.first)) first.settings.insert(setting);
  } else {
    first.settings.emplace(kPlacementSetting, kPlaceByRing.setting);
    // A cluster that left no origin had no such setting, and its successor must behave like it.
    if (!host_->IsRestored() || !IsClusterEpoch(host_->newest().epoch))
      first.settings.emplace(kUncertainSetting, "close");
  }
  return register_->Bootstrap(std::move(first));
}

Result<void> ClusterMember::Recover(int64_t id_margin) {
  if (host_ == nullptr) return Fail(Code::kLoading, "this node is loading its data");
  uint64_t epoch = std::max(mark_.fenced_epoch, host_->newest().epoch);
  const Topology* const received = register_->newest_received();
  if (const TopologyShard* const shard =
          received == nullptr ? nullptr : received->FindShard(shard_))
    epoch = std::max(epoch, shard->epoch);
  Topology first = Alone(epoch + kRecoveredEpochs);
  if (received != nullptr)
    first.settings.insert(received->settings.begin(), received->settings.end());
  const ShardId id = first.shards.front().id;
  SetIdSkip(first, id,
            IdSkip{id_margin, DueIdSkip(first, id).value_or(IdSkip()).needs_table_check});
  return register_->ForceNewCluster(std::move(first));
}

bool ClusterMember::is_standby() const {
  const Topology* const received = newest_received();
  const TopologyNode* const listed = received == nullptr ? nullptr : received->Find(node());
  return (listed != nullptr ? *listed : options_.self).standby;
}

void ClusterMember::LeaveCluster(std::function<void()> kept) {
  DCHECK(is_standby() && !leads());
  Rest();
  register_->Leave(std::move(kept));
}

bool ClusterMember::has_left() const {
  return newest_received() != nullptr && register_->HasLeft(newest_received()->cluster);
}

Result<void> ClusterMember::CreatePromoted(Topology first) {
  DCHECK(has_left());
  first.cluster = kNoCluster;
  return register_->ForceNewCluster(std::move(first));
}

std::optional<TimeMs> ClusterMember::SinceContactMs(NodeId node) const {
  const std::optional<TimeMs> direct_ms = liveness_.SinceContactMs(node);
  const std::optional<TimeMs> reported_ms = register_->heartbeats().ReportedSinceContactMs(node);
  return !direct_ms || (reported_ms && reported_ms < direct_ms) ? reported_ms : direct_ms;
}

/// Keeps a stall of this node's loop from counting against other nodes.
void ClusterMember::DiscountStall() {
  const int64_t stall_us = liveness_.OnRunning();
  if (stall_us == 0) return;
  has_stalled_ = true;
  leases_.DiscountStall(stall_us);
  if (register_) register_->heartbeats().DiscountStall(stall_us);
  if (replicas_) replicas_->OnOwnStall(stall_us);
}

/// Whether the primary has made contact recently and is not busy. A detour cannot help a busy
/// primary.
bool ClusterMember::ReachesPrimary(ShardId id) const {
  const Topology* const newest = topology();
  const TopologyShard* const shard = newest == nullptr ? nullptr : newest->FindShard(id);
  return shard != nullptr &&
         liveness_.SinceContactMs(shard->primary).value_or(INT64_MAX) <
             DetourFinder::kReachableMs &&
         !liveness_.WasBusy(shard->primary);
}

/// Looks for a detour to each primary that cannot be reached directly.
void ClusterMember::FindDetours(const Topology& newest) {
  std::erase_if(detours_, [&newest](const auto& each) { return !newest.FindShard(each.first); });
  // Shorter than the 2 s after which the node is not ready, and clients expect CLUSTERDOWN.
  constexpr TimeMs kCutOffMs = 1500;
  const auto has_contact = [this](NodeId id) {
    return id == node() || liveness_.SinceContactMs(id).value_or(INT64_MAX) < kCutOffMs;
  };
  const bool reaches_quorum =
      2 * static_cast<size_t>(std::ranges::count_if(newest.voters, has_contact)) >
      newest.voters.size();
  for (const TopologyShard& shard : newest.shards) {
    std::unique_ptr<DetourFinder>& finder = detours_[shard.id];
    if (finder == nullptr)
      finder = std::make_unique<DetourFinder>(
          env_.clock, node(), [this](NodeId to, const ShardMessage& message) { Send(to, message); },
          [this, id = shard.id](NodeId via) {
            if (const TopologyNode* const found = topology()->Find(via))
              events_.detour(id, found->link_address());
          });
    if (events_.was_used(shard.id)) finder->OnUsed();
    finder->Step(newest, shard, liveness_.SinceContactMs(shard.primary));
    if (ReachesPrimary(shard.id)) events_.direct(shard.id);
    // No failover or detour would end the wait of this link's requests. A node that is still
    // joining has heard nobody yet, although its link works.
    if (!reaches_quorum && liveness_.SinceContactMs(shard.primary).value_or(0) >= kCutOffMs)
      events_.cut_off(shard.id);
  }
}

// Handling messages from other nodes

void ClusterMember::Send(NodeId to, const ShardMessage& message) {
  if (to == node()) {
    to_itself_.push_back(message);
    return to_itself_timer_->Start(0);
  }
  const Topology* const newest = topology();
  const TopologyNode* const peer = newest == nullptr ? nullptr : newest->Find(to);
  if (peer != nullptr) Answer(to, peer->link_address(), message);
}

void ClusterMember::Post(NodeId to, NodeMessageKind kind, std::string_view payload) {
  const Topology* const newest = topology();
  if (const TopologyNode* const peer = newest == nullptr ? nullptr : newest->Find(to))
    register_->Post(to, peer->link_address(), kind, payload);
}

void ClusterMember::Answer(NodeId to, const PeerAddress& address, const ShardMessage& message) {
  if (to == node()) return Send(to, message);
  register_->Post(to, address, message.kind, EncodeShardPayload(message));
}

void ClusterMember::OnMessage(const PeerAddress& from, const NodeMessage& message) {
  DiscountStall();
  if (message.kind != NodeMessageKind::kBusy) {
    liveness_.OnContact(message.from);
    if (message.kind > NodeMessageKind::kFenced) return events_.received(from, message);
  }
  if (message.kind == NodeMessageKind::kNews) events_.answered();
  if (message.kind < NodeMessageKind::kLease) return;
  const Result<ShardMessage> read = DecodeShardPayload(message.kind, message.payload);
  if (!read) {
    return Log(LogLevel::kWarning, "Ignoring a message from node {:016x}: {}", message.from,
               read.error().message);
  }
  Take(message.from, from, *read);
}

void ClusterMember::Take(NodeId from, const PeerAddress& address, const ShardMessage& message) {
  switch (message.kind) {
    case NodeMessageKind::kLease:
      if (const Topology* const received = register_->newest_received())
        Answer(from, address, leases_.Answer(message, *received));
      return;
    case NodeMessageKind::kGranted:
      lease_->Answered(from, message);
      return events_.answered();
    case NodeMessageKind::kEnded:
      return leases_.Ended(message);
    case NodeMessageKind::kBusy:
      return OnBusy(from, message);
    case NodeMessageKind::kAskQuiet: {
      ShardMessage answer = message;
      answer.kind = NodeMessageKind::kQuiet;
      for (ShardEntry& entry : answer.shards) {
        entry.span_ms = leases_.QuietMs(entry.id);
        // After a stall of its own, this node cannot tell how old the primary's last message is.
        entry.yes = ReachesPrimary(entry.id) && !liveness_.HasStalled(DetourFinder::kReachableMs);
      }
      return Answer(from, address, answer);
    }
    case NodeMessageKind::kQuiet:
      election_->OnQuiet(from, message);
      for (const ShardEntry& entry : message.shards)
        if (const auto finder = detours_.find(entry.id);
            finder != detours_.end() && entry.yes && !ReachesPrimary(entry.id))
          finder->second->OnPrimaryReachedBy(from);
      if (topology() != nullptr && HasNode(topology()->voters, node())) tick_->Start(0);
      return;
    case NodeMessageKind::kFence:
      for (const ShardEntry& entry : message.shards)
        if (entry.id == shard_) OnFence(from, address, entry);
      return;
    case NodeMessageKind::kFenced:
      election_->OnFenced(from, message);
      return tick_->Start(0);
    default:
      return;
  }
}

void ClusterMember::OnBusy(NodeId from, const ShardMessage& notice) {
  events_.busy_with(notice.round);
  liveness_.OnBusy(from);
  if (!InjectBug(Bug::kIgnoresBusyNotice)) leases_.OnBusy(notice);
  if (replicas_) replicas_->OnBusy(from);
}

// The role of this node's replica

/// Asserts the invariants of this replica's role, which hold between events.
void ClusterMember::CheckRole() const {
  DCHECK(host_ != nullptr || (!leads() && followed_epoch_ == 0 && !role_is_due_));
  DCHECK(host_ == nullptr || (mark_.shard == shard_ && mark_.incarnation != 0));
  DCHECK(leads() == (replicas_ != nullptr));
  // A replica never acts in an epoch older than its fence, and never leads an epoch that it has
  // ended.
  DCHECK(followed_epoch_ == 0 || (!leads() && followed_epoch_ >= mark_.fenced_epoch));
  DCHECK(!leads() || (led_epoch_ >= mark_.fenced_epoch && led_epoch_ != ended_epoch_));
  // Only a primary holds a lease or hands over.
  DCHECK(leads() || (!lease_->Holds(shard_) && handover_ == Handover::kNo && !hands_over_));
}

void ClusterMember::Changed() {
  const Topology& newest = *topology();
  was_member_ = was_member_ || newest.Find(node()) != nullptr;
  leases_.OnTopologyChanged(newest);
  lease_->OnTopologyChanged(newest);
  Direct();
  const TopologyShard* const shard = newest.FindShard(shard_);
  if (replicas_ && shard != nullptr && shard->epoch == led_epoch_)
    replicas_->OnTopologyChanged(newest.version, *shard);
  // A process is the primary only while the topology names its run id. A busy process steps down
  // after the current command.
  DCHECK(!leads() || role_is_due_ ||
         (shard != nullptr && shard->epoch == led_epoch_ && shard->run == run()));
  CheckRole();
  tick_->Start(0);
  events_.changed();
}

/// Gives the local replica the role that the newest topology assigns to it.
void ClusterMember::Direct() {
  const Topology& newest = *topology();
  if (host_ == nullptr) return;
  role_is_due_ = host_->IsBusy();
  if (role_is_due_) return;
  if (register_->HasLeft(newest.cluster) && !InjectBug(Bug::kPromotedRejoins)) return;
  const TopologyShard* const shard = newest.ShardWith(node());
  const bool goes_on = shard != nullptr && shard->id == shard_ && shard->epoch <= led_epoch_;
  if (led_epoch_ != 0 && !goes_on) StopLeading();
  if (led_epoch_ != 0) return;
  if (shard == nullptr) return Rest();
  if (shard->id != shard_) {
    Rest();
    TakeShard(shard->id, false);
  }
  const bool is_fenced = shard->epoch < mark_.fenced_epoch && !InjectBug(Bug::kIgnoresFence);
  // A primary that restarted after its election must not serve, because it may have lost records.
  const bool is_run = shard->run == run() || InjectBug(Bug::kServesAfterRestart);
  if (shard->primary == node()) {
    if (!is_run || is_fenced || shard->epoch == ended_epoch_ || has_withdrawn_) return Rest();
    followed_epoch_ = 0;
    if (!host_->Lead(shard->epoch)) {
      ended_epoch_ = shard->epoch;
      unfit_until_us_ = env_.clock.BootUs() + kUnfitMs * 1000;
      return;
    }
    DCHECK(PositionHere().epoch <= shard->epoch);  // epochs in a log never decrease
    led_epoch_ = shard->epoch;
    replicas_ = std::make_unique<InSyncReplicas>(env_.clock, *shard, PositionHere().sequence);
    Log(LogLevel::kNotice, "This node is the primary of shard {} from epoch {} on", shard_,
        EpochNumber(led_epoch_));
    return lease_->Begin(shard_, led_epoch_);
  }
  if (is_fenced || shard->primary == kNoNode) return Rest();
  const PeerAddress address = newest.Find(shard->primary)->link_address();
  if (followed_epoch_ == shard->epoch && followed_ == address) return;
  followed_epoch_ = shard->epoch;
  followed_ = address;
  host_->Follow(shard->primary, address, shard->epoch);
}

void ClusterMember::Rest() {
  if (std::exchange(followed_epoch_, 0) != 0 && host_ != nullptr) host_->Rest();
}

void ClusterMember::StopLeading() {
  DCHECK(led_epoch_ != 0 && followed_epoch_ == 0);
  Log(LogLevel::kWarning, "This node is no longer the primary of shard {}: epoch {} has ended",
      shard_, EpochNumber(led_epoch_));
  ended_epoch_ = std::exchange(led_epoch_, 0);
  hands_over_ = false;
  handover_ = Handover::kNo;
  successor_wait_ = {};
  replicas_.reset();
  host_->Rest();
  DCHECK(!MayAnswer());  // the voters may grant the lease to a successor at once
  lease_->End(shard_);
}

void ClusterMember::OnFence(NodeId from, const PeerAddress& address, const ShardEntry& asked) {
  // A busy node ignores the voter's request, which will be repeated.
  if (host_ == nullptr || host_->IsBusy()) return;
  if (asked.epoch < mark_.fenced_epoch || asked.epoch == led_epoch_) return;
  const Topology* const newest = topology();
  const TopologyShard* const shard = newest == nullptr ? nullptr : newest->FindShard(shard_);
  const bool decided = shard != nullptr && (shard->epoch > asked.epoch ||
                                            (shard->epoch == asked.epoch && shard->primary != 0));
  if (decided) return;
  if (led_epoch_ != 0) StopLeading();
  Rest();
  if (has_withdrawn_) return;  // the election skips a replica that does not answer
  // The log position is read only after replication has stopped, or later confirmations would be
  // missed.
  DCHECK(followed_epoch_ == 0 && !lease_->Holds(shard_));
  const ShardHost::Position position = PositionHere();
  const bool is_fit = host_->CanWrite() && env_.clock.BootUs() >= unfit_until_us_;
  ShardMessage answer{.kind = NodeMessageKind::kFenced, .run = run()};
  answer.shards.push_back(
      {.id = shard_,
       .epoch = asked.epoch,
       .span_ms = host_->WasCurrent() ? 0 : kRestartedMs,
       .yes = ended_epoch_ + 1 == asked.epoch || !is_fit,
       .incarnation = mark_.incarnation,
       .last_epoch = position.epoch,
       .last_sequence = position.sequence,
       .rollback = position.sequence > 0 ? host_->rollback() : Rollback::kNone});
  mark_.fenced_epoch = asked.epoch;
  if (InjectBug(Bug::kForgetsFence)) return Answer(from, address, answer);
  register_->KeepReplica(mark_, [=, this] { Answer(from, address, answer); });
}

bool ClusterMember::IsCandidate() const {
  const TopologyShard* const shard =
      topology() == nullptr ? nullptr : topology()->ShardWith(node());
  return shard != nullptr && mark_.fenced_epoch != ended_epoch_ + 1 &&
         mark_.fenced_epoch >= shard->epoch + (shard->primary == kNoNode ? 0 : 1);
}

bool ClusterMember::BeginNewIncarnation() {
  DCHECK(!leads());  // a primary never discards records
  if (InjectBug(Bug::kKeepsIncarnation)) return true;
  if (new_incarnation_ == 0) {
    new_incarnation_ = mark_.incarnation = RandomId(env_.random);
    KeepMark();
  }
  if (kept_incarnation_ != new_incarnation_) return false;
  DCHECK(incarnation() == kept_incarnation_);  // only a persisted incarnation is reported
  new_incarnation_ = 0;
  return true;
}

// Acting as the primary

bool ClusterMember::IsLeaseDelayed() const {
  // Voters may stall on a large record right after this node has stalled while writing it.
  constexpr TimeMs kDelayMaxMs = 2 * Liveness::kBusyMaxMs + Lease::kRenewMs;
  return lease_->WasHeld(shard_, kDelayMaxMs) && !lease_->Holds(shard_) &&
         (liveness_.HasStalled(Lease::kHoldMs + Lease::kRenewMs) ||
          liveness_.IsQuorumBusy(topology()->voters, node()));
}

bool ClusterMember::WereAcksDelayed(TimeMs span_ms) const {
  if (!leads()) return false;
  span_ms = std::max(span_ms, Liveness::kNoticeMs);
  const auto was_busy = [&](NodeId id) { return liveness_.WasBusy(id, span_ms); };
  return liveness_.HasStalled(span_ms) || std::ranges::any_of(topology()->voters, was_busy) ||
         replicas_->WasAnyBusy(span_ms);
}

std::optional<uint64_t> ClusterMember::CommitIndex() {
  return replicas_ ? replicas_->CommitIndex() : std::nullopt;
}

void ClusterMember::Await(uint64_t sequence) {
  if (replicas_) replicas_->SetAwaited(sequence);
}

void ClusterMember::Confirmed(NodeId node, uint64_t incarnation, uint64_t sequence) {
  if (!replicas_) return;
  replicas_->Confirmed(node, incarnation, sequence);
  if (handover_ == Handover::kWaits || replicas_->IsJoinDue()) tick_->Start(0);
}

void ClusterMember::HandOver() {
  if (hands_over_ || led_epoch_ == 0) return;
  hands_over_ = true;
  if (handover_ == Handover::kNo) handover_until_us_ = 0;  // skip the delay after a failed handover
  tick_->Start(0);
}

}  // namespace cloakroom
