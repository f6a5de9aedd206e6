#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/ring/sharding.h"
#include "store/base/result.h"

namespace cloakroom {

/// The effect of a resharding on the keys, under one strategy.
struct ShardingOutcome {
  Strategy strategy = Strategy::kPlan;
  uint64_t keys = 0;
  /// The number of keys that changed shards.
  uint64_t moved = 0;
  /// The minimum number of keys that must move between two balanced placements: the total decrease
  /// in the shards' fair shares, rounded. That is `keys` times the joining shards' fraction of the
  /// new total weight, or the removed shards' fraction of the old one. It does not depend on the
  /// strategy, but a strategy that is unbalanced before or after may move fewer keys.
  uint64_t optimum = 0;
  /// The highest ratio of a shard's keys to its weighted fair share. 1.00 is perfectly balanced.
  double largest_before = 0;
  double largest_after = 0;
};

/// Counts where each strategy places keys before and after a resharding. Does not store the keys.
class RingSimulation {
 public:
  /// Shard ids should be small, because they index counters.
  ///   errors  see CheckShards, which is applied to `before` and `after`
  [[nodiscard]] static Result<RingSimulation> Make(std::span<const Strategy> strategies,
                                                   const ShardList& before, const ShardList& after,
                                                   uint32_t vnodes);

  /// Counts one key. Costs two lookups per strategy, about 0.2 us for all four.
  void Add(std::string_view key);

  /// Returns one outcome per strategy, in the order given to Make.
  [[nodiscard]] std::vector<ShardingOutcome> Outcomes() const;
  [[nodiscard]] uint64_t keys() const { return keys_; }

 private:
  struct Track {
    Strategy strategy;
    std::unique_ptr<Sharding> before;
    std::unique_ptr<Sharding> after;
    std::vector<uint64_t> count_before;  // indexed by shard id
    std::vector<uint64_t> count_after;
    uint64_t moved = 0;
  };
  RingSimulation(ShardList before, ShardList after)
      : before_(std::move(before)), after_(std::move(after)) {}

  ShardList before_;
  ShardList after_;
  std::vector<Track> tracks_;
  uint64_t keys_ = 0;
};

/// Adds `count` distinct pseudorandom keys, each "session:" and 16 hex digits. The generator is
/// SplitMix64 (Steele, Lea and Flood, 2014), which yields each 64-bit value once.
void AddRandomKeys(RingSimulation& simulation, uint64_t count, uint64_t seed);

/// Formats three lines: `moved N of M`, `optimum N` and `largest A before, B after`.
[[nodiscard]] std::string OutcomeText(const ShardingOutcome& outcome);

/// Formats the outcomes as a table with one row per strategy.
[[nodiscard]] std::string OutcomeTable(std::span<const ShardingOutcome> outcomes);

}  // namespace cloakroom
