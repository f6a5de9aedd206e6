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

/// The database that a command selects. No value: it is another command, or will fail.
[[nodiscard]] std::optional<uint32_t> SelectedDb(const CommandSpec& spec, Args words,
                                                 uint32_t databases);

/// What EXEC would execute for a client, and who can do that. O(the queue).
class TransactionPlan {
 public:
  enum class Way : uint8_t {
    kHere,       // it needs no primary
    kMixed,      // it needs one, and has commands that must be executed here
    kRefused,    // several shards do not take it
    kUnwatched,  // what was watched may have moved away, so EXEC answers a null
    kWhole,      // one shard executes it
    kSplit,      // each shard executes its part: see SplitTransaction
  };
  struct Decision {
    Way way = Way::kHere;
    ShardId shard = kNoShard;  // for kWhole
    std::string error{};       // for kRefused
  };

  /// `reads_here` tells whether this node may answer a command although it is no primary.
  TransactionPlan(const ClientState& client, const SlotRouter& router,
                  const FootprintContext& context, uint32_t databases,
                  FunctionRef<bool(const CommandSpec&, Args)> reads_here);

  /// Decides for a client of `port`.
  ///   watching  the shard whose primary watches keys through a channel; kNoShard: none
  ///   is_here   whether this node is the primary of its shard
  [[nodiscard]] Decision Decide(ShardId watching, bool is_here) const;
  /// Why this node does not execute the transaction of a client that cannot go elsewhere, even if
  /// it has the slots. Empty: it does.
  [[nodiscard]] std::string BoundError() const;

  [[nodiscard]] const std::vector<uint32_t>& slots() const { return slots_.slots(); }
  /// That of all keys; -1: there is no key, or they have several.
  [[nodiscard]] int32_t slot() const {
    return slots().size() == 1 ? static_cast<int32_t>(slots().front()) : -1;
  }
  [[nodiscard]] bool repeatable() const { return repeatable_; }
  /// The database that it selects last; -1: none.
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
