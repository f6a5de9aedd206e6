#pragma once

#include <cstdint>

namespace cloakroom {

/// The size limits of the compact encodings. They are local to each node and not replicated.
struct CompactLimits {
  uint32_t hash_entries_max = 512;
  uint32_t hash_value_bytes_max = 64;
  uint32_t set_intset_entries_max = 512;
  uint32_t sorted_entries_max = 128;
  uint32_t sorted_member_bytes_max = 64;
};

}  // namespace cloakroom
