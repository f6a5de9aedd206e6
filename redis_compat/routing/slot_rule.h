#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/command/cluster/cluster_settings.h"
#include "redis_compat/command/registry.h"
#include "store/base/position.h"

namespace cloakroom {

// Which commands a cluster with several shards accepts, based only on the slots of their keys.
// Forwarding enforces these rules, and ShardForecast counts violations while there is one shard.

inline constexpr std::string_view kCrossSlot =
    "CROSSSLOT Keys in request don't hash to the same slot";

/// Why a multi-shard cluster refuses a command. Nodes exchange these numbers: never reuse one.
enum class Obstacle : uint8_t {
  kNone = 0,
  kKeys = 1,           // a cross-slot command that cannot be split
  kTransaction = 2,    // a transaction of several slots, while CLUSTER SET MULTI is REFUSE
  kWatch = 3,          // a transaction of several slots that depends on watched keys
  kNested = 4,         // a command in a transaction or script that needs other shards
  kScriptKeys = 5,     // a script uses keys of several slots
  kScriptAsksAll = 6,  // a script calls a command that asks all shards
  kPattern = 7,        // a pattern of SORT leaves the slot of the key
  kAllDatabases = 8,   // SWAPDB
  kLargeValue = 9,     // the value is too large to be sent to another slot
  kClusterClient = 10  // a cross-slot command at cluster-client-port
};

/// Where a command must run, based on its keys.
struct KeyPlace {
  enum class Kind : uint8_t {
    kSlot,     // all keys are in `slot`
    kLocal,    // a keyless command, which any shard can answer
    kSplit,    // a cross-slot command that can be split
    kSends,    // a command that sends a value to another slot: see Routing::Scope::kFirstKey
    kAll,      // all shards answer it together
    kCrossed,  // a cross-slot command that cannot be split
  };
  Kind kind = Kind::kLocal;
  uint32_t slot = 0;

  /// Why the command is refused outside a transaction, or kNone.
  ///   cluster_aware  whether the client uses cluster-client-port
  [[nodiscard]] Obstacle ObstacleFor(bool cluster_aware) const {
    if (kind == Kind::kCrossed) return Obstacle::kKeys;
    const bool has_several = kind == Kind::kSplit || kind == Kind::kSends;
    return has_several && cluster_aware ? Obstacle::kClusterClient : Obstacle::kNone;
  }
};

/// Locates a command for which NeedsPrimary holds.
///   first_key  the first key with its position if already known, otherwise empty
[[nodiscard]] KeyPlace PlaceOf(const CommandSpec& spec, Args args, const KeyRef& first_key);

/// Whether all keys that begin with `prefix` are in its slot, because it has a whole hash tag.
[[nodiscard]] inline bool FixesSlot(std::string_view prefix) {
  const size_t open = prefix.find('{');
  const size_t close = prefix.find('}', open);
  return close != std::string_view::npos && close > open + 1;
}

/// The slot at which a scan continues. 0 if the cursor is invalid.
[[nodiscard]] uint32_t SlotOfCursor(std::string_view cursor);

/// Whether cross-slot transactions are split among shards: CLUSTER SET MULTI SPLIT is on, and all
/// nodes support it. `topology` may be nullptr.
[[nodiscard]] bool SplitsTransactions(const Topology* topology);

/// The slots that a transaction uses.
class QueueSlots {
 public:
  /// The conditions, apart from its commands, that decide whether a transaction is accepted.
  struct Terms {
    bool watches = false;
    bool cluster_aware = false;
    bool splits = false;  // see SplitsTransactions
  };

  /// Adds a queued command. `place` is its result from PlaceOf.
  void Add(const Command& command, Args args, KeyPlace place);
  void AddSlot(uint32_t slot) {
    if (slots_.empty() || slots_.back() != slot) slots_.push_back(slot);
  }

  /// May contain duplicates, but has exactly one element if the transaction uses only one slot.
  [[nodiscard]] const std::vector<uint32_t>& slots() const { return slots_; }
  /// The first command that not even a split transaction may contain, or nullptr.
  [[nodiscard]] const Command* misfit() const { return misfit_; }
  [[nodiscard]] Obstacle ObstacleFor(const Terms& terms) const;
  /// The error for an obstacle other than kNone.
  [[nodiscard]] std::string ErrorOf(Obstacle obstacle) const;

 private:
  std::vector<uint32_t> slots_;
  const Command* misfit_ = nullptr;
  KeyPlace::Kind misfit_kind_{};
};

}  // namespace cloakroom
