#include "store/cluster/slots/slot_moves.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/cluster/failover/shard_plan.h"
#include "store/cluster/slots/origin_writer.h"
#include "store/keyspace/restore_mark.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

constexpr int64_t kAgainUs = 100'000;  // the delay before retrying a failed transfer
// Sending counts as paused if it has not filled a time slice for this long.
constexpr int64_t kFlowsUs = 100'000;
// Transfers are smaller under client load, because clients modify data that was already sent, and a
// slow transfer is more likely to be interrupted by a failover.
constexpr uint64_t kSmallerForClients = 4;
// Transfers shrink after a failure. A revocation on the receiver aborts a transfer, so only short
// transfers succeed when revocations are frequent.
constexpr size_t kSmallerAfterFailure = 4;
constexpr size_t kSweepStepsMax = 16;  // the sweep limit per event loop iteration
// In a large cluster, progress reports go to a rotating subset of nodes. Each node gets a new
// report before its previous one expires.
constexpr size_t kReportedMin = 8;
constexpr size_t kReportRounds = 8;

}  // namespace

SlotMoves::SlotMoves(const RpcContext& context, ClusterMember& member, const Options& options,
                     std::function<void()> released)
    : context_(context),
      member_(member),
      options_(options),
      released_(std::move(released)),
      pace_(clock_),
      reports_(clock_),
      rest_(clock_),
      sweeper_(shard_),
      imports_(
          context, sweeper_,
          [this](NodeId to, std::string_view payload) {
            member_.Post(to, NodeMessageKind::kSlotsAnswer, payload);
          },
          [this] { UpdateOrigin(); }) {
  SetOptions(options);
  shard_.KeepOrigin();
}

void SlotMoves::OnOtherPrimaryChanged() {
  shard_.keys().sessions().set_possible_loss(shard_.now());
}

void SlotMoves::OnTopologyChanged() {
  const Topology* const newest = member_.topology();
  if (newest == nullptr) return;
  shard_.keys().sessions().RaiseGeneration(newest->version);
  needs_replicas_ = ShardRules::Of(*newest).replicas > 0;
  const TopologyShard* const shard = newest->FindShard(member_.shard());
  has_transfer_ = shard != nullptr && shard->transfer.to != kNoShard;
  const SlotSet before = std::exchange(own_, SlotsOwnedBy(*newest, member_.shard())) | kept_;
  imports_.OnTopologyChanged(*newest, member_.shard(), member_.led_epoch());
  DCHECK((imports_.slots() & own_).none());  // A slot has only one owner.
  KeepForStandbys(*newest);
  UpdateOrigin();
  if (export_ && (member_.led_epoch() == 0 || !Fits(*newest, export_->attempt()))) Release();
  // A new primary sweeps all slots that it does not own, since its predecessor may have left data.
  const bool is_new = std::exchange(swept_epoch_, member_.led_epoch()) != member_.led_epoch();
  if (member_.led_epoch() != 0) sweeper_.Add(is_new ? ~own_ : before);
  if (!InjectBug(Bug::kSweepsBeforeItMoved)) sweeper_.Spare(own_ | kept_);
}

/// Keeps the slots that were handed over, so that this shard's standby has them until the
/// receiver's does. Incoming slots need a new origin, so they end this.
void SlotMoves::KeepForStandbys(const Topology& newest) {
  SlotSet kept;
  if (member_.led_epoch() != 0 && HasStandbys(newest) && imports_.empty()) {
    const SlotSet logged = SlotsInOrigin(shard_, member_.shard(), newest.cluster);
    if ((own_ & ~logged).none()) kept = logged & ~own_;
  }
  if (std::exchange(kept_, kept) == kept) return;
  sweep_waits_.clear();
  for (const TopologyShard& owner : newest.shards)
    if ((SlotsOwnedBy(newest, owner.id) & kept_).any())
      sweep_waits_.emplace_back(clock_, member_, owner.id, ++waits_);
}

void SlotMoves::SweepKept() {
  sweep_waits_.clear();
  sweeper_.Add(std::exchange(kept_, {}));
  UpdateOrigin();
}

bool SlotMoves::IsOver(StandbyWait& wait) const {
  return wait.Poll((clock_.MonotonicUs() - started_us_) / 1000);
}

void SlotMoves::UpdateOrigin() {
  if (member_.led_epoch() == 0 || shard_.following() || context_.is_log_closed) return;
  if (!sweep_waits_.empty()) return;
  WriteOrigin(shard_, member_.shard(), *member_.topology(),
              [this](ShardId from) { return imports_.IsWhole(from); });
}

/// Whether the topology still lists the transfer, between the same two primaries.
bool SlotMoves::Fits(const Topology& topology, const SlotAttempt& attempt) const {
  const TopologyShard* const from = topology.FindShard(attempt.from);
  if (from == nullptr || from->transfer.number != attempt.number || from->transfer.to != to_)
    return false;
  const TopologyShard* const to = topology.FindShard(to_);
  if (to == nullptr) return false;
  return InjectBug(Bug::kMovesDespiteFailover) ||
         (from->epoch == attempt.epoch && to->epoch == attempt.to_epoch && to->primary != kNoNode);
}

void SlotMoves::Release() {
  export_.reset();
  hold_wait_.reset();
  SetHeld({});
}

void SlotMoves::SetHeld(const SlotSet& held) {
  const size_t before = CountSlotNumbers(held_);
  DCHECK((held & ~own_).none());
  held_ = held;
  const int64_t now_us = clock_.MonotonicUs();
  if (held_.any()) {
    held_us_ = now_us;
  } else if (before > 0) {
    Log(LogLevel::kVerbose, "The migration of {} slots blocked clients for at most {} ms", before,
        (now_us - held_us_) / 1000);
    released_();
  }
}

bool SlotMoves::Change(Topology& next) {
  const bool ends_rest = rest_.End(next, member_.node(), shard_.has_interruptible_capture(),
                                   [this](NodeId node) { return member_.AbsentMs(node); });
  return ChangeTransfer(next) || ends_rest;
}

bool SlotMoves::ChangeTransfer(Topology& next) {
  TopologyShard* const own = ShardIn(next, member_.shard());
  if (own == nullptr || member_.led_epoch() == 0 || own->epoch != member_.led_epoch()) return false;
  bool changes = false;
  SlotTransfer& transfer = own->transfer;
  // Cancelling the transfer is safe, because the topology that paused migration has superseded any
  // earlier handover proposal.
  if (MigrationPause::IsOn(next) ||
      (HasRestoreMark(shard_.keys()) && !InjectBug(Bug::kRestoreLetsSlotsMove))) {
    transfer.slots.clear();
    return std::exchange(transfer.to, kNoShard) != kNoShard;
  }
  if (export_ && Fits(next, export_->attempt()) && (export_->committed() || MayCommit())) {
    if (!export_->committed()) slots_max_ = std::min<size_t>(2 * slots_max_, kSlotCount);
    // Exactly the slots that were copied change their owner, and no client can use them meanwhile.
    DCHECK(SlotsOf(next, transfer) == export_->slots() && held_ == export_->slots());
    export_->Commit();
    AssignSlots(next, transfer.slots, transfer.to);
    transfer.to = kNoShard;
    transfer.slots.clear();
    changes = true;
  }
  const TopologyShard* const to = next.FindShard(transfer.to);
  const bool may_end = !export_ || !export_->committed();
  const bool is_unwanted = to != nullptr && may_end &&
                           (to->leaves || to->weight == 0 || !MayMoveSlots(next) ||
                            CountSlotNumbers(SlotsOf(next, transfer)) > slots_max_);
  if (transfer.to != kNoShard && is_unwanted) {
    transfer.to = kNoShard;
    transfer.slots.clear();
    changes = true;
  }
  if (transfer.to != kNoShard || !MayMoveSlots(next)) return changes;
  // Planning is expensive and depends only on the topology, so skip a version known to be balanced.
  const bool is_newest = next == *member_.topology();
  if (is_newest && next.version == level_version_) return changes;
  const uint64_t each = EntryBytes();
  const uint64_t bytes_max =
      options_.transfer_bytes / (pace_.has_clients() ? kSmallerForClients : 1);
  // Under client load, also limit the number of slots per transfer, and thus the rate of changes.
  const uint64_t least =
      pace_.has_clients() ? options_.transfer_bytes / (CountSlotNumbers(own_) + 1) : 0;
  std::optional<SlotTransfer> following = plan_.Next(
      next, own->id, [&](uint32_t slot) { return std::max(each * EntriesIn(slot), least); },
      bytes_max, slots_max_);
  if (!following && is_newest) level_version_ = next.version;
  if (!following) return changes;
  following->number = transfer.number + 1;
  transfer = *std::move(following);
  return true;
}

/// Whether the slots may change owner. A replica that misses the change must already have stopped
/// serving reads from them, so read leases are recalled as soon as the slots are blocked.
bool SlotMoves::MayCommit() {
  return held_.any() && (InjectBug(Bug::kMovesWithoutRecall) || member_.RecallReads()) &&
         export_->is_safe();
}

/// Returns the number of entries that migrate with `slot`.
uint64_t SlotMoves::EntriesIn(uint32_t slot) const {
  const Keyspace& keys = std::as_const(shard_).keys();
  const bool has_follower = slot < kSlotCount && member_.topology()->friend_slots.empty();
  return keys.EntriesIn(slot) + (has_follower ? keys.EntriesIn(kSlotCount + slot) : 0);
}

/// Returns the approximate average size of an entry, in bytes.
uint64_t SlotMoves::EntryBytes() const {
  const Keyspace& keys = std::as_const(shard_).keys();
  uint64_t entries = keys.sessions().CountsOf(nullptr, 0).live;
  keys.ForEachStored([&](uint32_t db) { entries += keys.Size(db); });
  return keys.Use().used / (entries + 1);
}

void SlotMoves::OnMessage(const NodeMessage& message) {
  if (message.kind == NodeMessageKind::kSlots) {
    if (const Result<SlotsMessage> read = DecodeSlotsMessage(message.payload))
      imports_.Take(message.from, *read);
  } else if (message.kind == NodeMessageKind::kSlotsAnswer && export_) {
    if (const Result<SlotsAnswer> read = DecodeSlotsAnswer(message.payload))
      export_->Answered(*read);
  } else if (message.kind == NodeMessageKind::kSlotsReport) {
    if (const Result<SlotsReport> read = DecodeSlotsReport(message.payload)) reports_.Take(*read);
  } else if (message.kind == NodeMessageKind::kAskStandbyProgress && !shard_.following()) {
    if (const std::optional<std::string> answer = StandbyWait::Answer(
            member_, message.payload, shard_.newest().sequence, standby_record_()))
      member_.Post(message.from, NodeMessageKind::kStandbyProgress, *answer);
  } else if (message.kind == NodeMessageKind::kStandbyProgress) {
    if (hold_wait_) hold_wait_->OnAnswer(message.payload);
    for (StandbyWait& wait : sweep_waits_) wait.OnAnswer(message.payload);
  }
}

bool SlotMoves::Step(int64_t slice_us) {
  if (!any_under_way() || member_.led_epoch() == 0 || member_.topology() == nullptr) return false;
  if (has_transfer_ && reports_.IsDue()) Report();
  const auto is_over = [this](StandbyWait& wait) { return IsOver(wait); };
  if (!sweep_waits_.empty() && (!imports_.empty() || std::ranges::all_of(sweep_waits_, is_over)))
    SweepKept();
  pace_.SetHaste(export_ ? export_->haste() : 0);
  const bool has_time = pace_.MayWork();
  const int64_t began_us = clock_.MonotonicUs();
  const int64_t until_us = began_us + slice_us;
  bool more = imports_.Step(has_time ? std::optional(until_us) : std::nullopt, HasReplicas());
  // Ignore the rate limit while slots are blocked, because clients are waiting for the handover.
  if (!has_time && held_.none()) return false;
  if (!export_) BeginExport();
  const bool sends = export_ && StepExport(slice_us);
  if (sends) sent_us_ = began_us;
  // Without clients, defer deleting migrated data: it is harmless, and the transfer runs faster.
  const bool may_wait = !pace_.has_clients() && imports_.empty() && began_us - sent_us_ < kFlowsUs;
  if ((held_.none() && !may_wait && Sweep(until_us)) || sends) more = true;
  if (has_time) pace_.Worked(clock_.MonotonicUs() - began_us);
  return more && (pace_.MayWork() || held_.any());
}

/// Deletes data from slots that this shard does not own. Returns whether more remains.
bool SlotMoves::Sweep(int64_t until_us) {
  DCHECK(sweeper_.IsClean(own_));  // a shard never sweeps its own slots
  for (size_t steps = 0; steps < kSweepStepsMax; ++steps) {
    if (!sweeper_.is_busy() || !context_.MayLog() || !sweeper_.Step()) return false;
    if (clock_.MonotonicUs() >= until_us) break;
  }
  return true;
}

/// Reports to other nodes how much data remains to be migrated.
void SlotMoves::Report() {
  const Topology& newest = *member_.topology();
  const SlotTransfer& transfer = newest.FindShard(member_.shard())->transfer;
  const SlotSet moving = SlotsOf(newest, transfer);
  uint64_t entries = 0;
  for (const SlotSpan& span : transfer.slots)
    for (uint32_t slot = span.first; slot <= span.last; ++slot) entries += EntriesIn(slot);
  const uint64_t each = EntryBytes();
  uint64_t bytes_left = entries * each;
  if (export_) bytes_left -= std::min(bytes_left, export_->sent_bytes());
  if (export_) bytes_left += each * export_->sender().waiting();
  for (const SlotMove& move : plan_.moves())
    if (own_[move.slot] && !moving[move.slot]) bytes_left += each * EntriesIn(move.slot);
  const SlotsReport report{.from = member_.shard(),
                           .to = transfer.to,
                           .bytes_left = bytes_left,
                           .bytes_per_second = reports_.RateBy(sent_bytes_),
                           .is_full = export_ && export_->is_full()};
  reports_.Take(report);
  const size_t nodes = newest.nodes.size();
  // Progress reports about empty slots do not justify connecting to every node.
  if (bytes_left == 0 && !report.is_full && !IsFullMesh(newest)) return;
  for (size_t left = std::min(nodes, kReportedMin + nodes / kReportRounds); left > 0; --left)
    if (const TopologyNode& node = newest.nodes[reported_++ % nodes]; node.id != member_.node())
      member_.Post(node.id, NodeMessageKind::kSlotsReport, Encode(report));
}

void SlotMoves::BeginExport() {
  const Topology& newest = *member_.topology();
  const TopologyShard* const own = newest.FindShard(member_.shard());
  const int64_t now_us = clock_.MonotonicUs();
  if (own == nullptr || own->transfer.to == kNoShard || now_us < begins_from_us_) return;
  const TopologyShard* const to = newest.FindShard(own->transfer.to);
  if (own->epoch != member_.led_epoch() || to->primary == kNoNode) return;
  to_ = to->id;
  receiver_ = to->primary;
  // A shard without key slots gets no policies from clients, so its own may be outdated.
  const bool with_policies =
      CountSlots(newest.slots, to->id) == 0 && own->transfer.slots.front().first < kSlotCount;
  const SlotExport::Options options{.attempt = {.from = own->id,
                                                .epoch = own->epoch,
                                                .to_epoch = to->epoch,
                                                .number = own->transfer.number,
                                                .attempt = ++attempts_},
                                    .slots = SlotsOf(newest, own->transfer),
                                    .with_policies = with_policies,
                                    .hash_seed = options_.hash_seed};
  export_ = std::make_unique<SlotExport>(context_, options, [this](std::string_view payload) {
    sent_bytes_ += payload.size();
    member_.Post(receiver_, NodeMessageKind::kSlots, payload);
  });
}

bool SlotMoves::StepExport(int64_t slice_us) {
  // The running slot transfer must fit the topology, because a failover cancels it.
  DCHECK(Fits(*member_.topology(), export_->attempt()));
  const int64_t now_us = clock_.MonotonicUs();
  if (export_->has_failed() && !export_->committed()) {
    begins_from_us_ = now_us + kAgainUs;
    slots_max_ = std::max<size_t>(CountSlotNumbers(export_->slots()) / kSmallerAfterFailure, 1);
    Release();
    return false;
  }
  // Do not hand slots over during CLIENT PAUSE, or the new owner would execute the paused writes.
  const auto may_hold = [this] {
    if (!hold_wait_) hold_wait_.emplace(clock_, member_, to_, ++waits_);
    return IsOver(*hold_wait_) && context_.may_write && !is_busy_(export_->slots());
  };
  const bool more = export_->Step(slice_us, may_hold, pace_);
  if (export_->holds() != held_.any()) {
    SetHeld(export_->holds() ? export_->slots() : SlotSet());
  }
  if (!export_->committed() && MayCommit()) member_.Consider();
  return more;
}

}  // namespace cloakroom
