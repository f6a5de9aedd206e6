#pragma once

#include <cstdint>
#include <string>

#include "store/cluster/ring/shard_list.h"

namespace cloakroom {

/// Renders the hash ring as SVG, clockwise from point 0 at the top, with each arc in its shard's
/// colour. The legend shows each shard's share of the ring and its ratio to the fair share.
///   vnodes  virtual nodes per unit of weight
///   cost    about 100 bytes per arc: 250 KB for ten shards
[[nodiscard]] std::string DrawRing(const ShardList& shards, uint32_t vnodes);

}  // namespace cloakroom
