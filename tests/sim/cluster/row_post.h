#pragma once

#include "tests/sim/cluster/world.h"

namespace cloakroom {

/// While the world storms, requests between shards are doubled, overtaken and late. If
/// the weather has faults, some are lost. Connections alone would keep them in order nearly always.
/// Returns when all that were held back have arrived.
void DisturbRowMessages(World& world);

}  // namespace cloakroom
