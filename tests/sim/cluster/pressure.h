#pragma once

#include <cstdint>

#include "tests/sim/cluster/world.h"

namespace cloakroom {

// Disturbances that delay or reject work without breaking anything.

/// Sends CLIENT PAUSE, and checks that a primary logs no change until the pause ends.
void PauseClients(World& world, Host& host, int64_t span_ms);
/// Delays some links to and from `host`, but not enough to cause a failover.
void SlowLinks(World& world, Host& host, int64_t span_ms);
/// Makes the shard of `host` hand some slots to other shards, often slowly.
void MoveSlotsAway(World& world, Host& host);
/// Calls MoveSlotsAway repeatedly during the fault phase.
void KeepSlotsMoving(World& world);
/// Repeatedly pushes some or all nodes above maxmemory during the fault phase.
void FillMemory(World& world);

}  // namespace cloakroom
