#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "store/base/result.h"

namespace cloakroom {

/// Shard ids are never reused.
using ShardId = uint32_t;

/// The owner of an unassigned slot.
inline constexpr ShardId kNoShard = UINT32_MAX;

/// How much load a shard takes, in thousandths of an ordinary shard. Integers, so that every node
/// computes exactly the same shares.
using Weight = uint32_t;
inline constexpr Weight kWeightOne = 1000;
inline constexpr Weight kWeightMax = 1000 * kWeightOne;

/// A shard and its weight. Weight 0 means drained: the shard exists but owns nothing.
struct WeightedShard {
  ShardId id = kNoShard;
  Weight weight = kWeightOne;
  friend bool operator==(const WeightedShard&, const WeightedShard&) = default;
};

/// The shards of a cluster, in ascending order of their ids.
using ShardList = std::vector<WeightedShard>;

/// Shards 0 to `count` - 1, each of weight one.
[[nodiscard]] ShardList EqualShards(uint32_t count);

/// Checks that slots can be shared among `shards`.
///   errors  kInvalid     an id is kNoShard, or the ids do not ascend
///           kOutOfRange  a weight is above kWeightMax, or none is above 0
[[nodiscard]] Result<void> CheckShards(std::span<const WeightedShard> shards);

/// Each of these four functions returns the changed list. RebalancePlan then computes the moves.
///   errors  kInvalid  Join: the shard exists already; the others: there is no such shard
///           and those of CheckShards: the last shard can neither leave nor be drained
[[nodiscard]] Result<ShardList> Join(ShardList shards, WeightedShard shard);
[[nodiscard]] Result<ShardList> Leave(ShardList shards, ShardId id);
[[nodiscard]] Result<ShardList> Reweigh(ShardList shards, ShardId id, Weight weight);
/// A drained shard stays in the list, and is empty once its plan is carried out.
[[nodiscard]] Result<ShardList> Drain(ShardList shards, ShardId id);

}  // namespace cloakroom
