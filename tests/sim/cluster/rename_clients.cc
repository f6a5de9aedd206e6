#include "tests/sim/cluster/clients.h"

namespace cloakroom {

void UseRenames(World& /*world*/) {}

}  // namespace cloakroom
