#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "store/base/slot_set.h"
#include "store/cluster/failover/cluster_member.h"
#include "store/cluster/rpc/rpc_context.h"
#include "store/cluster/slots/migration_pause.h"
#include "store/cluster/slots/move_pace.h"
#include "store/cluster/slots/move_reports.h"
#include "store/cluster/slots/slot_export.h"
#include "store/cluster/slots/slot_imports.h"
#include "store/cluster/slots/slot_plan.h"
#include "store/cluster/slots/slot_sweeper.h"
#include "store/cluster/slots/standby_wait.h"

namespace cloakroom {

/// This node's part in slot migration. A primary exports the slots that the plan assigns to other
/// shards, one transfer at a time, and imports the slots that they hand over.
class SlotMoves {
 public:
  struct Options {
    uint64_t hash_seed = 0;
    uint64_t transfer_bytes = size_t{256} << 20;  // the approximate size of one transfer
    uint64_t bytes_per_second = 0;                // 0: no limit
  };
  /// `released` is called when a hold ends. The slots may then belong to another shard.
  SlotMoves(const RpcContext& context, ClusterMember& member, const Options& options,
            std::function<void()> released);

  void SetOptions(const Options& options) {
    options_ = options;
    pace_.SetBandwidth(options.bytes_per_second);
  }
  /// Counts client requests. Under load, migration leaves most of the time to clients.
  void Served(size_t requests, int64_t now_us) { pace_.Served(requests, now_us); }
  /// `is_busy` returns whether an operation in `slots` must finish before they move.
  void SetBusy(std::function<bool(const SlotSet& slots)> is_busy) { is_busy_ = std::move(is_busy); }
  /// `record` returns the newest record that this shard's standby has confirmed.
  void SetStandbyRecord(std::function<uint64_t()> record) { standby_record_ = std::move(record); }
  /// Called when the topology or this node's role has changed.
  void OnTopologyChanged();
  /// Notes that the failover may have lost writes to sessions, which may later migrate here.
  void OnOtherPrimaryChanged();
  /// Applies the pending transfer changes to `next`: see ClusterMember::Events::change.
  [[nodiscard]] bool Change(Topology& next);
  /// Handles the messages of PROTOCOL.md, and ignores others.
  void OnMessage(const NodeMessage& message);
  /// Works for about `slice_us`. Called between commands, in each iteration in which this node
  /// serves. Returns whether more work is ready.
  bool Step(int64_t slice_us);

  /// The slots that the shard owns by the newest topology.
  [[nodiscard]] const SlotSet& own() const { return own_; }
  /// The owned slots that clients must not use now, because they are being handed over.
  [[nodiscard]] const SlotSet& held() const { return held_; }
  /// Whether slots have arrived, and only await the change of owner.
  [[nodiscard]] bool takes_over() const { return imports_.AnyWhole(); }
  /// See SlotImports::IsAboutToOwn.
  [[nodiscard]] bool IsAboutToOwn(uint32_t slot) const { return imports_.IsAboutToOwn(slot); }

  /// Whether a transfer to or from this node is under way, or the sweep after one.
  [[nodiscard]] bool any_under_way() const {
    return export_ != nullptr || !imports_.empty() || sweeper_.is_busy() || has_transfer_ ||
           !sweep_waits_.empty();
  }
  /// See SlotExport::BufferBytes.
  [[nodiscard]] size_t BufferBytes() const { return export_ ? export_->BufferBytes() : 0; }
  /// Whether the node is busy with clients: see MovePace.
  [[nodiscard]] bool has_clients() const { return pace_.has_clients(); }
  /// The recent progress reports of all sending shards.
  [[nodiscard]] std::vector<SlotsReport> reports() const { return reports_.Newest(); }

 private:
  /// Whether the shard has its required replicas. It imports no slots without them.
  [[nodiscard]] bool HasReplicas() const {
    return shard_.replica_acks().commit_index() || !needs_replicas_;
  }
  [[nodiscard]] uint64_t EntriesIn(uint32_t slot) const;
  [[nodiscard]] uint64_t EntryBytes() const;
  [[nodiscard]] bool ChangeTransfer(Topology& next);
  [[nodiscard]] bool MayCommit();
  [[nodiscard]] bool IsOver(StandbyWait& wait) const;
  void KeepForStandbys(const Topology& newest);
  void SweepKept();
  void UpdateOrigin();
  void BeginExport();
  bool StepExport(int64_t slice_us);
  bool Sweep(int64_t until_us);
  void Report();
  void Release();
  void SetHeld(const SlotSet& held);
  [[nodiscard]] bool Fits(const Topology& topology, const SlotAttempt& attempt) const;

  const RpcContext& context_;
  Clock& clock_ = context_.clock;
  Shard& shard_ = context_.shard;
  ClusterMember& member_;
  Options options_;
  const std::function<void()> released_;
  std::function<bool(const SlotSet& slots)> is_busy_ = [](const SlotSet& /*slots*/) {
    return false;
  };
  std::function<uint64_t()> standby_record_ = [] { return 0; };
  const int64_t started_us_ = clock_.MonotonicUs();
  MovePace pace_;
  MoveReports reports_;
  MigrationPause rest_;
  SlotSweeper sweeper_;
  SlotImports imports_;
  SlotPlan plan_;
  std::unique_ptr<SlotExport> export_;
  ShardId to_ = kNoShard;  // the destination of export_
  NodeId receiver_ = kNoNode;
  std::optional<StandbyWait> hold_wait_;  // of export_, once it could begin its hold
  SlotSet kept_;                          // handed over, but neither swept nor gone from the origin
  std::list<StandbyWait> sweep_waits_;    // one for each owner of those
  uint64_t waits_ = 0;
  uint64_t attempts_ = 0;
  int64_t begins_from_us_ = 0;     // when the next attempt may begin
  size_t slots_max_ = kSlotCount;  // the limit for one transfer
  uint64_t sent_bytes_ = 0;
  size_t reported_ = 0;         // the round-robin position among report recipients
  int64_t sent_us_ = 0;         // when a slice last ended with data left to send
  uint64_t level_version_ = 0;  // a topology version in which there is nothing to export
  uint64_t swept_epoch_ = 0;    // the epoch in which all foreign slots were queued for sweeping
  bool has_transfer_ = false;   // according to the newest topology
  bool needs_replicas_ = true;  // according to the cluster's settings
  SlotSet own_;
  SlotSet held_;
  int64_t held_us_ = 0;  // when the hold began
};

}  // namespace cloakroom
