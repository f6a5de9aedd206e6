#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/slot_set.h"
#include "store/cluster/rpc/rpc_context.h"
#include "store/cluster/slots/slot_message.h"
#include "store/cluster/slots/slot_sweeper.h"
#include "store/cluster/topology/topology.h"
#include "store/sessions/change_observer.h"

namespace cloakroom {

/// The receiving side of slot migration. Imported data stays invisible to clients until the
/// topology names this shard as its owner.
class SlotImports final : public ChangeObserver {
 public:
  using Answer = std::function<void(NodeId to, std::string_view payload)>;

  /// `whole_changed` is called when the result of IsWhole changes, before any further change.
  SlotImports(const RpcContext& context, SlotSweeper& sweeper, Answer answer,
              std::function<void()> whole_changed);
  ~SlotImports() override;
  SlotImports(const SlotImports&) = delete;
  SlotImports& operator=(const SlotImports&) = delete;

  /// Ends the transfers that the topology no longer lists. `epoch` is the epoch in which this
  /// process is the primary of `shard`, or 0.
  void OnTopologyChanged(const Topology& topology, ShardId shard, uint64_t epoch);
  /// Queues a message for Step.
  void Take(NodeId from, const SlotsMessage& message);
  /// Applies the queued messages and answers them.
  ///   until_us      the monotonic time at which to stop. No value: apply only urgent messages,
  ///                 which are exempt from the limit
  ///   has_replicas  whether the shard has its required replicas
  ///   returns       whether more work is ready
  bool Step(std::optional<int64_t> until_us, bool has_replicas);
  [[nodiscard]] bool empty() const { return imports_.empty(); }
  /// The incoming slots.
  [[nodiscard]] const SlotSet& slots() const { return slots_; }
  /// Whether all slots from a shard have arrived, and it holds them for the change of owner.
  [[nodiscard]] bool IsWhole(ShardId from) const;
  [[nodiscard]] bool AnyWhole() const {
    return std::ranges::any_of(imports_, [](const auto& each) { return each.second.is_whole; });
  }
  /// Whether `slot` has just arrived, so that other nodes may already know this shard as its owner.
  /// This ends after a second, because the sender may have died.
  [[nodiscard]] bool IsAboutToOwn(uint32_t slot) const;

  // ChangeObserver
  void WillApply(const Op& op) override;
  void SessionEnded(const SessionKey& key) override;

 private:
  struct Queued {
    std::string ops;
    TimeMs now = 0;  // see SlotsMessage
    TimeMs wall = 0;
    bool goes_on = false;
    bool holds = false;
  };
  struct Import {
    SlotAttempt attempt;
    SlotSet slots;
    NodeId from = kNoNode;
    std::deque<Queued> queue;                           // unapplied messages, in order
    uint64_t taken = 0;                                 // the newest applied message
    std::deque<std::pair<uint64_t, uint64_t>> records;  // (message, record), not yet safe
    uint64_t safe = 0;
    std::string begun;          // fragments of incomplete ops
    TimeMs behind = INT64_MAX;  // the smallest observed lag of the sender's store time
    SlotsAnswer::State state = SlotsAnswer::State::kOk;
    bool hurries = false;  // the newest message was urgent
    bool is_whole = false;
    int64_t whole_since_us = 0;
    bool answers = false;  // an answer is due
  };
  [[nodiscard]] size_t QueueMax(const Import& import, const SlotsMessage& message) const;
  [[nodiscard]] bool HasMemoryFor(size_t bytes);
  [[nodiscard]] bool Apply(Import& import, const Queued& message);
  [[nodiscard]] TimeMs ShiftOf(const Import& import, const Queued& message) const;
  [[nodiscard]] bool ApplyOps(const Import& import, const Queued& message, std::string_view ops);
  [[nodiscard]] bool ApplyOp(const Import& import, const Op& op, TimeMs shift);
  [[nodiscard]] bool WaitsForAnother(ShardId from) const;
  void SetWhole(Import& import, bool is_whole);
  void RecordSafe(Import& import);
  void Spoil(uint32_t slot);
  void SpoilAll();
  void CountSlots();

  const RpcContext& context_;
  Clock& clock_ = context_.clock;
  Shard& shard_ = context_.shard;
  SlotSweeper& sweeper_;
  const Answer answer_;
  const std::function<void()> whole_changed_;
  Topology topology_;  // the relevant parts of the newest topology
  ShardId self_ = kNoShard;
  uint64_t epoch_ = 0;
  bool has_slots_ = false;
  std::map<ShardId, Import> imports_;  // by source shard
  SlotSet slots_;
  bool applies_ = false;
  WriteBatch batch_;
  std::array<uint64_t, 2> recent_bytes_{};  // applied since recent_us_, and in the span before it
  int64_t recent_us_ = 0;
  bool had_capacity_ = true;  // the last result of HasMemoryFor
};

}  // namespace cloakroom
