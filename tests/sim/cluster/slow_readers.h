#pragma once

#include "tests/sim/cluster/world.h"

namespace cloakroom {

/// Under a small maxmemory, clients request far more than fits and stop reading. The buffers of
/// every node stay bounded, other clients go on, and replies arrive in order when reading resumes.
void ReadSlowly(World& world);

}  // namespace cloakroom
