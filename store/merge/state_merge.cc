#include "store/merge/state_merge.h"

#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

#include "store/cluster/slots/slot_plan.h"
#include "store/cluster/slots/slot_sender.h"
#include "store/cluster/slots/take_state_op.h"
#include "store/cluster/topology/recovery_settings.h"
#include "store/merge/merged_rows.h"
#include "store/merge/merged_sessions.h"
#include "store/op/op_reader.h"
#include "store/operations/sessions/namespace_binding.h"
#include "store/persistence/past_sessions.h"
#include "store/rows/id_scan.h"
#include "store/rows/pending_eviction.h"
#include "store/snapshot/snapshot_writer.h"

namespace cloakroom {
namespace {

constexpr size_t kCopiedAtOnceBytes = size_t{1} << 20;
constexpr size_t kFreedAtOnce = 4096;
// A fixed hash seed is safe, because no client chooses keys during a merge.
constexpr uint64_t kMergeSeed = 1;
// A data directory this much older than the newest source may be a copy taken from a running node.
constexpr TimeMs kSameEndMs = 10'000;

/// Whether all parts are snapshots of one consistent cluster backup, which share a history.
bool IsOneBackup(const MergePlan& plan) {
  const HistoryId& history = plan.parts.front().source->end.history;
  return std::memcmp(history.data(), "SNAPSHOT", 8) == 0 &&
         std::ranges::all_of(plan.parts, [&history](const MergePart& part) {
           return part.source->end.history == history;
         });
}

/// The keyspace into which the sources are merged. It takes the timestamp of the newest source.
class MergedState {
 public:
  MergedState(const MergePlan& plan, uint32_t databases)
      : plan_(plan),
        keys_(databases, kMergeSeed),
        header_(std::ranges::max(plan.parts, {},
                                 [](const MergePart& part) { return part.source->wall_ms(); })
                    .source->end),
        shard_(std::ranges::min(plan.parts, {}, &MergePart::shard).shard),
        is_backup_(IsOneBackup(plan)) {
    // Without a topology, only the epoch shows that the data is a cluster's.
    const bool keeps_sign = plan.newest == nullptr && IsClusterEpoch(header_.epoch);
    header_.epoch = FirstEpochOf(shard_) + (keeps_sign ? 1 : 0);
  }

  [[nodiscard]] Result<void> Copy(const MergePart& part, Keyspace& from) {
    const MergeSource& source = *part.source;
    const TimeMs shift = source.end.wall_offset_ms - header_.wall_offset_ms;
    const SlotAge age{source.end.time_ms + shift, is_backup_ || IsCurrent(part)};
    for (uint32_t slot = 0; slot < kSlotCount; ++slot)
      if (part.slots[slot] && from.sessions().SlotSize(slot) > 0) ages_[slot] = age;
    if (plan_.newest == nullptr) RecordEnded(from.sessions(), source.end.time_ms, shift);
    CopyRevocations(from.sessions(), shift);
    return CopyEntries(part, from, shift);
  }

  [[nodiscard]] Result<MergedSnapshot> Save(Disk& disk, const std::string& into,
                                            int64_t id_margin) {
    for (const auto& [key, until] : ended_) {
      const SessionSpace::Found found = keys_.sessions().Find(key, header_.time_ms);
      if (found.entry == nullptr || found.key != key) continue;
      Add(batch_, SessionEndOp{key, SessionEnd::kDestroyed, until});
      Commit(batch_);
    }
    SettleMergedSessions(
        keys_.sessions(), header_.time_ms, [this](uint32_t slot) { return ages_[slot]; },
        [this](WriteBatch& batch) { Commit(batch); });
    Topology origin = plan_.newest == nullptr ? Topology() : Origin();
    if (!IsOfOneTime()) RecordLoss(origin, id_margin);
    if (plan_.newest != nullptr) {
      TRY(const TopologyDocumentPtr document, EncodeTopology(origin));
      batch_.SetOrigin(document->bytes);
      Commit(batch_);
    }
    // Clear the history id, so that the result is not mistaken for part of a consistent backup.
    if (!is_backup_) header_.history = {};
    TRY(const SnapshotInfo info, SaveSnapshotNow(disk, keys_, header_, into));
    return MergedSnapshot{info, TableCheckWarning(origin)};
  }

 private:
  [[nodiscard]] bool IsCurrent(const MergePart& part) const {
    return part.currency == Currency::kCurrent &&
           part.source->wall_ms() + kSameEndMs > header_.time_ms + header_.wall_offset_ms;
  }

  /// Whether the sources form a consistent point-in-time state of the whole cluster.
  [[nodiscard]] bool IsOfOneTime() const {
    if (!plan_.missing.empty() || (plan_.newest != nullptr && IsAnyIdSkipDue(*plan_.newest)))
      return false;
    if (is_backup_ || plan_.parts.size() == 1) return true;
    // Copies of running nodes' directories look current, even if they were made seconds apart.
    return std::ranges::all_of(plan_.parts,
                               [this](const MergePart& part) { return IsCurrent(part); }) &&
           AreRowsConsistent(keys_);
  }

  void RecordLoss(Topology& origin, int64_t id_margin) const {
    IdScan scan;
    while (scan.Step(keys_, header_.time_ms)) {
    }
    RaiseIdFloor(origin, scan.Floor(id_margin));
    for (const std::string& table : scan.tables()) RequireTableCheck(origin.settings, table);
  }

  void Commit(WriteBatch& batch) {
    keys_.Apply({++header_.sequence, header_.epoch, header_.time_ms}, batch.bytes(),
                batch.positions());
    batch.Clear();
  }

  /// Records the sessions that had ended in a source, because another source may have a copy.
  void RecordEnded(const SessionSpace& from, TimeMs its_end, TimeMs shift) {
    const SlotSet all = ~SlotSet();
    SessionSpace::Placed placed;
    uint64_t cursor = 0;
    do {
      cursor = from.ScanSlots(all, cursor, [&](const SessionKey& key) {
        if (!from.PlaceOf(key, its_end, all, placed)) return;
        ShiftTimes(placed.op, shift);
        if (placed.op.form == SessionPlaceOp::Form::kEnded && placed.op.until > header_.time_ms)
          ended_.emplace_back(key, placed.op.until);
      });
    } while (cursor != 0);
  }

  /// Copies each user's latest REVOKE ALL, which stays valid whichever shard owns the user's slot.
  void CopyRevocations(const SessionSpace& from, TimeMs shift) {
    const SessionSpace& sessions = keys_.sessions();
    const SlotSet all = ~SlotSet();
    uint64_t cursor = 0;
    do {
      cursor = from.users().ScanRevoked(
          all, cursor, header_.time_ms - shift, [&](UserRevokedOp revoked) {
            ShiftTimes(revoked, shift);
            const Namespace* const ns = sessions.FindNamespace(revoked.ns);
            if (ns != nullptr &&
                sessions.users().RevokedAt(*ns, revoked.user, header_.time_ms) >= revoked.at)
              return;
            Add(batch_, revoked);
            Commit(batch_);
          });
    } while (cursor != 0);
  }

  /// Copies keys, sessions and policies, skipping entries that have expired in the merged state.
  [[nodiscard]] Result<void> CopyEntries(const MergePart& part, Keyspace& from, TimeMs shift) {
    SlotSender sender(from, part.slots, kMergeSeed, /*with_policies=*/true);
    WriteBatch ops;
    AddBindings(from.sessions(), ops);
    for (bool more = true; more; ops.Clear()) {
      more = sender.FillFromSnapshot(header_.time_ms - shift, kCopiedAtOnceBytes, ops);
      OpReader reader(ops.bytes());
      for (Op op; reader.Next(op);) {
        if (op.kind == kOpUserRevoked || PendingEviction::TokenIn(op.db, op.key)) continue;
        if (!TakeStateOp(keys_, header_.time_ms, part.slots, op, shift, batch_))
          return Fail(Code::kDamaged, "{}: a value does not fit the other inputs",
                      part.source->path);
        Commit(batch_);
      }
      static_cast<void>(keys_.Sweep(header_.time_ms, kFreedAtOnce));
    }
    return {};
  }

  [[nodiscard]] Topology Origin() const {
    Topology origin = *plan_.newest;
    for (TopologyShard& shard : origin.shards) {
      shard.transfer = {};
      shard.dedicated = false;
      if (ShardOfEpoch(shard.epoch) != shard.id) shard.epoch = FirstEpochOf(shard.id);
    }
    if (origin.FindShard(shard_) == nullptr) {  // the shard was removed from the cluster
      origin.shards.push_back({.id = shard_, .epoch = header_.epoch});
      std::ranges::sort(origin.shards, {}, &TopologyShard::id);
    }
    std::vector<SlotSpan> copied;
    for (const MergePart& part : plan_.parts)
      for (uint16_t slot = 0; slot < kAllSlotCount; ++slot)
        if (part.slots[slot]) copied.push_back({slot, slot});
    for (auto* const ranges : {&origin.slots, &origin.friend_slots})
      std::erase_if(*ranges, [this](const SlotRange& range) { return range.shard == shard_; });
    AssignSlots(origin, copied, shard_);
    return origin;
  }

  const MergePlan& plan_;
  Keyspace keys_;
  SnapshotHeader header_;
  const ShardId shard_;
  const bool is_backup_;
  WriteBatch batch_;
  std::vector<SlotAge> ages_ = std::vector<SlotAge>(kSlotCount);
  // The keys of ended sessions, with the deadlines of their tombstones.
  std::vector<std::pair<SessionKey, TimeMs>> ended_;
};

}  // namespace

Result<MergedSnapshot> MergeStates(Disk& disk, const MergePlan& plan, uint32_t databases,
                                   const std::string& into, int64_t id_margin,
                                   bool ends_past_sessions) {
  MergedState merged(plan, databases);
  uint64_t left_out = 0;
  for (const MergePart& part : plan.parts) {
    Keyspace from(databases, kMergeSeed);
    TRY_VOID(LoadSource(disk, *part.source, from));
    if (const SnapshotHeader& end = part.source->end; ends_past_sessions && part.is_past)
      left_out += EndPastSessions(from, {end.sequence, end.epoch, end.time_ms});
    TRY_VOID(merged.Copy(part, from));
  }
  TRY(MergedSnapshot snapshot, merged.Save(disk, into, id_margin));
  snapshot.sessions_left_out = left_out;
  return snapshot;
}

}  // namespace cloakroom
