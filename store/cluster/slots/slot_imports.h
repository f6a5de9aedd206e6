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

/// Takes the slots that other shards hand over to this one. What has arrived belongs to the other
/// shard until the topology says otherwise, and no client sees it.
class SlotImports final : public ChangeObserver {
 public:
  using Answer = std::function<void(NodeId to, std::string_view payload)>;

  /// `whole_changed` is called when IsWhole has another answer, before the state changes further.
  SlotImports(const RpcContext& context, SlotSweeper& sweeper, Answer answer,
              std::function<void()> whole_changed);
  ~SlotImports() override;
  SlotImports(const SlotImports&) = delete;
  SlotImports& operator=(const SlotImports&) = delete;

  /// Ends the transfers that the topology does not know any more. `epoch` is the one in which this
  /// process is the primary of `shard`; 0: it is not.
  void OnTopologyChanged(const Topology& topology, ShardId shard, uint64_t epoch);
  /// Takes a message.
  void Take(NodeId from, const SlotsMessage& message);
  /// Applies what has come, and answers.
  ///   until_us  no further message is applied after that time of the monotonic clock. No value:
  ///             none at all. Messages that hurry are always applied
  ///   has_replicas  whether the shard has the replicas that it should have
  ///   returns  whether there is more to do at once
  bool Step(std::optional<int64_t> until_us, bool has_replicas);
  [[nodiscard]] bool empty() const { return imports_.empty(); }
  /// The slots that are arriving.
  [[nodiscard]] const SlotSet& slots() const { return slots_; }
  /// Whether the slots of a shard have arrived, and that shard holds them for the change of owner.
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
    std::deque<Queued> queue;                           // messages that are not applied, in order
    uint64_t taken = 0;                                 // the newest message that is
    std::deque<std::pair<uint64_t, uint64_t>> records;  // message and record that are not safe
    uint64_t safe = 0;
    std::string begun;  // the pieces of ops whose rest has not come
    TimeMs behind =
        INT64_MAX;  // the least by which the sender's store time has seemed to be behind
    SlotsAnswer::State state = SlotsAnswer::State::kOk;
    bool hurries = false;  // by its newest message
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
  void NoteSafe(Import& import);
  void Spoil(uint32_t slot);
  void SpoilAll();
  void CountSlots();

  const RpcContext& context_;
  Clock& clock_ = context_.clock;
  Shard& shard_ = context_.shard;
  SlotSweeper& sweeper_;
  const Answer answer_;
  const std::function<void()> whole_changed_;
  Topology topology_;  // what matters of the newest one
  ShardId self_ = kNoShard;
  uint64_t epoch_ = 0;
  bool has_slots_ = false;
  std::map<ShardId, Import> imports_;  // by where they come from
  SlotSet slots_;
  bool applies_ = false;
  WriteBatch batch_;
  std::array<uint64_t, 2> recent_bytes_{};  // applied since recent_us_, and in the span before it
  int64_t recent_us_ = 0;
  bool had_room_ = true;  // the last answer of HasMemoryFor
};

}  // namespace cloakroom
