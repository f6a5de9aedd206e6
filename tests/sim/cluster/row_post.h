#pragma once

#include "tests/sim/cluster/world.h"

namespace cloakroom {

/// Duplicates, reorders and delays requests between shards, which connections alone would rarely
/// do. Runs with faults also drop some requests. Returns when all delayed requests have arrived.
void DisturbRowMessages(World& world);

}  // namespace cloakroom
