#include "tests/sim/cluster/clients.h"

namespace cloakroom {

void UseScripts(World& /*world*/) {}

}  // namespace cloakroom
