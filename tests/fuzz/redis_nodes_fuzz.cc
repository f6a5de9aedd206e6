// Fuzzes the CLUSTER NODES parser. In every accepted reply, each slot must have a listed primary.

#include <cstdint>

#include "redis_compat/migrate/redis_nodes.h"
#include "store/base/check.h"
#include "store/base/hash.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const auto known =
      cloakroom::ParseRedisNodes({reinterpret_cast<const char*>(data), size}, "host");
  if (!known) return 0;
  CHECK(known->owners.size() == cloakroom::kSlotCount);
  for (const uint32_t owner : known->owners)
    CHECK(owner < known->nodes.size() && known->nodes[owner].is_primary);
  return 0;
}
