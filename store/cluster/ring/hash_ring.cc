#include "store/cluster/ring/hash_ring.h"

#include <algorithm>

#include "store/base/check.h"
#include "store/base/format.h"
#include "store/base/hash.h"

namespace cloakroom {

uint64_t RingPoint(std::string_view bytes) { return HashBytes(bytes, 0); }

uint32_t VirtualNodesOf(Weight weight, uint32_t per_weight) {
  if (weight == 0) return 0;
  const uint64_t count = (uint64_t{weight} * per_weight + kWeightOne / 2) / kWeightOne;
  return static_cast<uint32_t>(std::max<uint64_t>(count, 1));
}

HashRing::HashRing(std::span<const WeightedShard> shards, uint32_t vnodes) {
  CHECK(vnodes > 0);
  size_t total = 0;
  for (const auto& shard : shards) total += VirtualNodesOf(shard.weight, vnodes);
  nodes_.reserve(total);
  std::string name;
  for (const auto [id, weight] : shards) {
    const uint32_t count = VirtualNodesOf(weight, vnodes);
    for (uint32_t i = 0; i < count; ++i) {
      name.clear();
      AppendFormat(name, "{}/{}", id, i);
      nodes_.push_back({RingPoint(name), id});
    }
  }
  std::sort(nodes_.data(), nodes_.data() + total, [](const VirtualNode& a, const VirtualNode& b) {
    return a.point != b.point ? a.point < b.point : a.shard < b.shard;
  });
}

ShardId HashRing::OwnerOf(uint64_t point) const {
  return nodes_.empty() ? kNoShard : NextNode(point).shard;
}

const HashRing::VirtualNode& HashRing::NextNode(uint64_t point) const {
  const auto at = std::ranges::lower_bound(nodes_, point, {}, &VirtualNode::point);
  return at == nodes_.end() ? nodes_.front() : *at;
}

}  // namespace cloakroom
