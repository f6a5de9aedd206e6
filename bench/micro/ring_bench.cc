#include <benchmark/benchmark.h>

#include <string>
#include <utility>
#include <vector>

#include "client/cli/ring/sharding.h"
#include "store/base/check.h"
#include "store/cluster/ring/hash_ring.h"
#include "store/cluster/ring/rebalance_plan.h"
#include "store/cluster/ring/shard_list.h"
#include "store/cluster/ring/slot_map.h"

namespace cloakroom {
namespace {

constexpr size_t kKeys = 1024;

std::vector<std::string> Keys() {
  std::vector<std::string> keys;
  for (size_t i = 0; i < kKeys; ++i) keys.push_back("session:" + std::to_string(i * 2654435761U));
  return keys;
}

/// A level cluster of `count` shards.
SlotMap Level(const ShardList& shards) {
  SlotMap owners;
  const Result<std::vector<SlotMove>> moves = RebalancePlan(owners, shards);
  CHECK(moves);
  owners.Apply(*moves);
  return owners;
}

void MeasurePlan(benchmark::State& state, const SlotMap& owners, const ShardList& shards) {
  size_t moved = 0;
  for (auto _ : state) {
    const Result<std::vector<SlotMove>> moves = RebalancePlan(owners, shards);
    CHECK(moves);
    moved = moves->size();
  }
  state.counters["moved"] = static_cast<double>(moved);
}

/// Question: what does it cost to place the virtual nodes of a cluster?
/// Arg: shards.
void BM_RingBuild(benchmark::State& state) {
  const ShardList shards = EqualShards(static_cast<uint32_t>(state.range(0)));
  for (auto _ : state) benchmark::DoNotOptimize(HashRing(shards).nodes().data());
}
BENCHMARK(BM_RingBuild)->Arg(10)->Arg(1000)->Unit(benchmark::kMicrosecond);

/// Question: how long does it take to plan the moves of slots to a shard that joins?
/// Arg: shards before the change.
void BM_PlanJoin(benchmark::State& state) {
  const auto count = static_cast<uint32_t>(state.range(0));
  const ShardList shards = EqualShards(count);
  MeasurePlan(state, Level(shards), *Join(shards, {count, kWeightOne}));
}
BENCHMARK(BM_PlanJoin)->Arg(10)->Arg(1000)->Unit(benchmark::kMicrosecond);

/// Question: how long does it take to plan the moves of slots from a shard that leaves?
/// Arg: shards before the change.
void BM_PlanLeave(benchmark::State& state) {
  const ShardList shards = EqualShards(static_cast<uint32_t>(state.range(0)));
  MeasurePlan(state, Level(shards), *Leave(shards, 0));
}
BENCHMARK(BM_PlanLeave)->Arg(10)->Arg(1000)->Unit(benchmark::kMicrosecond);

/// Question: how long does it take to plan the first placement of all slots?
/// Arg: shards.
void BM_PlanFirst(benchmark::State& state) {
  MeasurePlan(state, SlotMap(), EqualShards(static_cast<uint32_t>(state.range(0))));
}
BENCHMARK(BM_PlanFirst)->Arg(10)->Arg(1000)->Unit(benchmark::kMicrosecond);

/// Question: what does a client pay to find the shard of a key, by each strategy?
/// Args: the index of the strategy in kStrategies; shards.
void BM_OwnerOf(benchmark::State& state) {
  const Strategy strategy = kStrategies[state.range(0)];
  const std::unique_ptr<Sharding> sharding = MakeSharding(strategy);
  CHECK(sharding->Reshard(EqualShards(static_cast<uint32_t>(state.range(1)))));
  const std::vector<std::string> keys = Keys();
  size_t i = 0;
  for (auto _ : state) {
    benchmark::DoNotOptimize(sharding->OwnerOf(keys[i]));
    i = (i + 1) % keys.size();
  }
  state.SetLabel(std::string(StrategyName(strategy)));
}
BENCHMARK(BM_OwnerOf)->ArgsProduct({{0, 1, 2, 3}, {10, 1000}});

}  // namespace
}  // namespace cloakroom
