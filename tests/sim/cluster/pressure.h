#pragma once

#include <cstdint>

#include "tests/sim/cluster/world.h"

namespace cloakroom {

// Scripts that delay or refuse work without breaking anything.

/// Sends CLIENT PAUSE, and checks that a primary logs no change until the pause ends.
void PauseClients(World& world, Host& host, int64_t span_ms);
/// Delays some links to and from `host`, by too little for a failover.
void SlowLinks(World& world, Host& host, int64_t span_ms);
/// Makes the shard of `host` hand some slots to other shards, often slowly.
void MoveSlotsAway(World& world, Host& host);
/// Calls MoveSlotsAway again and again while the world storms.
void KeepSlotsMoving(World& world);
/// Puts some or all nodes above their maxmemory, on and off while the world storms.
void FillMemory(World& world);

}  // namespace cloakroom
