#pragma once

#include <cstdint>
#include <string>

#include "store/cluster/ring/shard_list.h"

namespace cloakroom {

/// Draws the ring of `shards` as an SVG document. Point 0 is at the top, and the circle runs
/// clockwise. Each arc has the colour of its shard. The legend shows each shard's part of the
/// circle, and its ratio to the fair share.
///   vnodes  virtual nodes for a weight of one
///   cost    about 100 bytes an arc: 250 KB for ten shards
[[nodiscard]] std::string DrawRing(const ShardList& shards, uint32_t vnodes);

}  // namespace cloakroom
