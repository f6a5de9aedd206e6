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

/// What a change of the shards does to the keys with one strategy.
struct ShardingOutcome {
  Strategy strategy = Strategy::kPlan;
  uint64_t keys = 0;
  /// Keys that are on another shard after the change.
  uint64_t moved = 0;
  /// The least number of keys that must move between two balanced placements: by how much the fair
  /// shares of all shards shrink, rounded. If shards join, it is their part of the new total weight
  /// times `keys`. If shards leave, it is their part of the old one. It is the same for all
  /// strategies. A strategy that is not balanced before or after the change may move fewer keys.
  uint64_t optimum = 0;
  /// The ratio of keys to the fair share by weight, for the fullest shard. 1.00 is fair.
  double largest_before = 0;
  double largest_after = 0;
};

/// Places keys by each strategy before and after a change of the shards, and counts them. It does
/// not store the keys.
class RingSimulation {
 public:
  /// Shard ids should be small, because they index counters.
  ///   errors  those of CheckShards, for `before` and for `after`
  [[nodiscard]] static Result<RingSimulation> Make(std::span<const Strategy> strategies,
                                                   const ShardList& before, const ShardList& after,
                                                   uint32_t vnodes);

  /// Counts one key. Costs two lookups for each strategy, about 0.2 us for all four.
  void Add(std::string_view key);

  /// An outcome for each strategy, in the order given to Make.
  [[nodiscard]] std::vector<ShardingOutcome> Outcomes() const;
  [[nodiscard]] uint64_t keys() const { return keys_; }

 private:
  struct Track {
    Strategy strategy;
    std::unique_ptr<Sharding> before;
    std::unique_ptr<Sharding> after;
    std::vector<uint64_t> count_before;  // index: shard id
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

/// Adds `count` different keys, which `seed` selects. A key is "session:" and 16 hexadecimal
/// digits. They come from SplitMix64 (Steele, Lea and Flood, 2014), which visits each 64-bit value
/// once.
void AddDrawnKeys(RingSimulation& simulation, uint64_t count, uint64_t seed);

/// The outcome for one strategy, in three lines: `moved N of M`, `optimum N` and `largest A before,
/// B after`.
[[nodiscard]] std::string OutcomeText(const ShardingOutcome& outcome);

/// The outcomes as a table, with a row for each strategy.
[[nodiscard]] std::string OutcomeTable(std::span<const ShardingOutcome> outcomes);

}  // namespace cloakroom
