#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "redis_compat/command/client_state.h"
#include "redis_compat/dispatch/footprint_set.h"
#include "redis_compat/forwarding/slot_router.h"
#include "redis_compat/routing/slot_rule.h"
#include "store/base/function_ref.h"

namespace cloakroom {

/// The database that a command selects. No value if it is not a SELECT, or will fail.
[[nodiscard]] std::optional<uint32_t> SelectedDb(const CommandSpec& spec, Args args,
                                                 uint32_t databases);

/// Analyzes a client's MULTI queue to decide where EXEC runs. O(queue length).
class TransactionPlan {
 public:
  enum class Way : uint8_t {
    kHere,       // the transaction needs no primary
    kMixed,      // some commands need a primary, while others must run locally
    kRefused,    // the transaction is not allowed with several shards
    kUnwatched,  // the watched keys may have moved, so EXEC replies with a null
    kWhole,      // one shard executes it
    kSplit,      // each shard executes its part: see SplitTransaction
  };
  struct Decision {
    Way way = Way::kHere;
    ShardId shard = kNoShard;  // the target shard for kWhole
    std::string error{};       // the error for kRefused
  };

  /// `reads_here` returns whether this node may answer a command as a replica.
  TransactionPlan(const ClientState& client, const SlotRouter& router,
                  const FootprintContext& context, uint32_t databases,
                  FunctionRef<bool(const CommandSpec&, Args)> reads_here);

  /// Decides for a client whose requests this node may forward.
  ///   watching  the shard whose primary watches keys through a channel; kNoShard: none
  ///   is_here   whether this node is the primary of its shard
  [[nodiscard]] Decision Decide(ShardId watching, bool is_here) const;
  /// For a forwarded or cluster-aware client, whose transaction cannot be forwarded: the error that
  /// refuses it even if this node owns its slots. Empty if there is none.
  [[nodiscard]] std::string BoundError() const;

  [[nodiscard]] const std::vector<uint32_t>& slots() const { return slots_.slots(); }
  /// The slot of all keys, or -1 if there are no keys or several slots.
  [[nodiscard]] int32_t slot() const {
    return slots().size() == 1 ? static_cast<int32_t>(slots().front()) : -1;
  }
  [[nodiscard]] bool repeatable() const { return repeatable_; }
  /// The last database that the transaction selects, or -1.
  [[nodiscard]] int32_t db() const { return db_; }
  [[nodiscard]] Footprint footprint() const {
    return {.conflicts = uses_sessions_ ? uint16_t{Footprint::kSessions} : uint16_t{0}};
  }

 private:
  const ClientState& client_;
  const SlotRouter& router_;
  QueueSlots slots_;
  bool needs_primary_ = false;
  bool uses_sessions_ = false;
  bool is_mixed_ = false;
  bool repeatable_ = true;
  int32_t db_ = -1;
};

}  // namespace cloakroom
