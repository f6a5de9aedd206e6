#include "tests/sim/cluster/clients.h"

namespace cloakroom {

void UseSplitTransactions(World& /*world*/) {}

}  // namespace cloakroom
