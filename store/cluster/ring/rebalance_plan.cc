#include "store/cluster/ring/rebalance_plan.h"

#include <algorithm>
#include <functional>
#include <numeric>
#include <queue>
#include <tuple>
#include <utility>

#include "store/base/check.h"
#include "store/cluster/ring/imbalance.h"

namespace cloakroom {
namespace {

/// The virtual nodes of the shards that need slots, in ring order. Once a shard has enough slots,
/// its nodes are bypassed with skip links (path halving, as in union-find).
class NeedyRing {
 public:
  NeedyRing(std::vector<uint32_t> shard_of_node, const Imbalance& imbalance)
      : shard_of_node_(std::move(shard_of_node)),
        imbalance_(imbalance),
        next_(shard_of_node_.size() + 1) {
    std::iota(next_.begin(), next_.end(), 0U);
  }

  // Returns the clockwise distance from `node` to the first virtual node whose shard needs slots.
  // At least one shard must need slots.
  uint32_t StepsFrom(uint32_t node) {
    const auto size = static_cast<uint32_t>(shard_of_node_.size());
    const uint32_t found = Find(node);
    return found < size ? found - node : size - node + Find(0);
  }
  [[nodiscard]] uint32_t ShardAt(uint32_t node) const {
    return shard_of_node_[node % shard_of_node_.size()];
  }

 private:
  // Returns the first node at or after `node` whose shard needs slots, or the node count if none.
  uint32_t Find(uint32_t node) {
    while (node < shard_of_node_.size()) {
      if (next_[node] == node) {
        if (imbalance_.NeedOf(shard_of_node_[node]) > 0) return node;
        next_[node] = node + 1;
      }
      next_[node] = next_[next_[node]];
      node = next_[node];
    }
    return node;
  }

  std::vector<uint32_t> shard_of_node_;
  const Imbalance& imbalance_;
  std::vector<uint32_t> next_;
};

/// A run of adjacent slots with the same owner and next virtual node. Runs that the ring assigns to
/// their current owner move last. Ties are broken by ring distance, then by slot number.
struct RingCandidate {
  bool at_natural;
  uint32_t steps;
  uint16_t slot;
  uint16_t end;  // one past the last slot
  bool operator>(const RingCandidate& other) const {
    return std::tie(at_natural, steps, slot) > std::tie(other.at_natural, other.steps, other.slot);
  }
};

/// Repeatedly moves the slot that is closest on the ring to a shard that needs slots. Distances
/// only grow as shards fill up, so a stale candidate is requeued with its new distance.
void MoveAlongRing(Imbalance& imbalance, NeedyRing needy, std::span<const uint32_t> first_node) {
  std::priority_queue<RingCandidate, std::vector<RingCandidate>, std::greater<>> queue;
  for (uint16_t end = 0; end < kSlotCount;) {
    const uint16_t slot = end;
    const uint32_t owner = imbalance.OwnerOf(slot);
    const uint32_t node = first_node[slot];
    while (end < kSlotCount && imbalance.OwnerOf(end) == owner && first_node[end] == node) ++end;
    if (imbalance.SurplusOf(owner) > 0)
      queue.push({owner == needy.ShardAt(node), needy.StepsFrom(node), slot, end});
  }
  while (!imbalance.is_level()) {
    CHECK(!queue.empty());
    RingCandidate next = queue.top();
    queue.pop();
    const uint32_t surplus = imbalance.SurplusOf(imbalance.OwnerOf(next.slot));
    if (surplus == 0) continue;
    const uint32_t steps = needy.StepsFrom(first_node[next.slot]);
    if (std::exchange(next.steps, steps) == steps) {
      const uint32_t taker = needy.ShardAt(first_node[next.slot] + steps);
      const uint32_t end =
          std::min<uint32_t>(next.end, next.slot + std::min(surplus, imbalance.NeedOf(taker)));
      while (next.slot < end) imbalance.Move(next.slot++, taker);
    }
    if (next.slot < next.end) queue.push(next);
  }
}

}  // namespace

Result<std::vector<SlotMove>> RebalancePlan(const SlotMap& owners,
                                            std::span<const WeightedShard> shards, uint32_t vnodes,
                                            std::span<const uint64_t> shares) {
  TRY_VOID(CheckShards(shards));
  const Imbalance before(owners, shards, shares);
  if (before.is_level()) return std::vector<SlotMove>();
  const HashRing ring(shards, vnodes);
  const std::vector<uint32_t> first_node = FirstNodeOfSlots(ring);
  std::vector<uint32_t> shard_of_node;
  shard_of_node.reserve(ring.nodes().size());
  for (const auto& node : ring.nodes()) shard_of_node.push_back(before.IndexOf(node.shard));
  std::vector<uint32_t> natural_count(shards.size());
  for (const uint32_t node : first_node)
    ++natural_count[shard_of_node[node % shard_of_node.size()]];
  Imbalance imbalance(owners, shards, shares, natural_count);
  MoveAlongRing(imbalance, NeedyRing(std::move(shard_of_node), imbalance), first_node);
  std::vector<SlotMove> moves;
  moves.reserve(before.moves_left());
  for (uint16_t slot = 0; slot < kSlotCount; ++slot)
    if (const uint32_t owner = imbalance.OwnerOf(slot); owner != before.OwnerOf(slot))
      moves.push_back({slot, owners.OwnerOf(slot), shards[owner].id});
  return moves;
}

}  // namespace cloakroom
