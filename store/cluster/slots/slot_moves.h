#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "store/base/slot_set.h"
#include "store/cluster/failover/cluster_member.h"
#include "store/cluster/rpc/rpc_context.h"
#include "store/cluster/slots/move_pace.h"
#include "store/cluster/slots/move_reports.h"
#include "store/cluster/slots/slot_export.h"
#include "store/cluster/slots/slot_imports.h"
#include "store/cluster/slots/slot_plan.h"
#include "store/cluster/slots/slot_rest.h"
#include "store/cluster/slots/slot_sweeper.h"

namespace cloakroom {

/// This node's part in moving slots between shards. The primary of a shard hands over what the plan
/// of the cluster gives to others, one transfer at a time, and takes what others hand over.
class SlotMoves {
 public:
  struct Options {
    uint64_t hash_seed = 0;
    uint64_t transfer_bytes = size_t{256} << 20;  // about how much one transfer moves
    uint64_t bytes_per_second = 0;                // 0: no limit
  };
  /// `released` is called when slots are not held any more. They may belong to another shard then.
  SlotMoves(const RpcContext& context, ClusterMember& member, const Options& options,
            std::function<void()> released);

  void SetOptions(const Options& options) {
    options_ = options;
    pace_.SetBandwidth(options.bytes_per_second);
  }
  /// Counts requests of clients. While there are many, moves leave most of the time to them.
  void Served(size_t requests, int64_t now_us) { pace_.Served(requests, now_us); }
  /// `is_busy` tells whether something is under way in these slots that must end before they move.
  void SetBusy(std::function<bool(const SlotSet& slots)> is_busy) { is_busy_ = std::move(is_busy); }
  /// Called when the topology or this node's role has changed.
  void OnTopologyChanged();
  /// Adds to `next` what is due: see ClusterMember::Events::change.
  [[nodiscard]] bool Change(Topology& next);
  /// Takes a message of the kinds kSlots, kSlotsAnswer and kSlotsReport. Others are ignored.
  void OnMessage(const NodeMessage& message);
  /// Does some work, within about `slice_us`. Called in each turn in which this node serves and no
  /// command is under way.
  ///   returns  whether there is more to do at once
  bool Step(int64_t slice_us);

  /// The slots that the shard owns by the newest topology.
  [[nodiscard]] const SlotSet& own() const { return own_; }
  /// Those of them that clients must not use now.
  [[nodiscard]] const SlotSet& held() const { return held_; }
  /// Whether slots have arrived, and only await the change of owner.
  [[nodiscard]] bool takes_over() const { return imports_.AnyWhole(); }
  /// See SlotImports::IsAboutToOwn.
  [[nodiscard]] bool IsAboutToOwn(uint32_t slot) const { return imports_.IsAboutToOwn(slot); }

  /// Whether a transfer to or from this node is under way, or the sweep after one.
  [[nodiscard]] bool any_under_way() const {
    return export_ != nullptr || !imports_.empty() || sweeper_.is_busy() || has_transfer_;
  }
  /// Whether the node is busy with clients: see MovePace.
  [[nodiscard]] bool has_clients() const { return pace_.has_clients(); }
  /// What the shards that hand over slots have told lately.
  [[nodiscard]] std::vector<SlotsReport> reports() const { return reports_.Newest(); }

 private:
  /// Whether the shard has the replicas that it should have. It takes no slots without them.
  [[nodiscard]] bool HasReplicas() const {
    return shard_.replica_acks().commit_index() || !needs_replicas_;
  }
  [[nodiscard]] uint64_t EntriesIn(uint32_t slot) const;
  [[nodiscard]] uint64_t EntryBytes() const;
  [[nodiscard]] bool ChangeTransfer(Topology& next);
  [[nodiscard]] bool MayCommit();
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
  MovePace pace_;
  MoveReports reports_;
  SlotRest rest_;
  SlotSweeper sweeper_;
  SlotImports imports_;
  SlotPlan plan_;
  std::unique_ptr<SlotExport> export_;
  ShardId to_ = kNoShard;  // where it goes
  NodeId receiver_ = kNoNode;
  uint64_t attempts_ = 0;
  int64_t begins_from_us_ = 0;     // when the next attempt may begin
  size_t slots_max_ = kSlotCount;  // of one transfer
  uint64_t sent_bytes_ = 0;
  size_t reported_ = 0;         // counts the receivers of reports, which take turns
  int64_t sent_us_ = 0;         // when a slice was too short for what could be sent
  uint64_t level_version_ = 0;  // of a topology by which the shard has nothing to hand over
  uint64_t swept_epoch_ = 0;    // in which all slots of other shards were given to the sweeper
  bool has_transfer_ = false;   // by the newest topology
  bool needs_replicas_ = true;  // by the rules of the cluster
  SlotSet own_;
  SlotSet held_;
  int64_t held_us_ = 0;  // since when
};

}  // namespace cloakroom
