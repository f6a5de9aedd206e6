#pragma once

#include <cstdint>

namespace cloakroom {

/// When a collection leaves its packed form. The limits of a node are not part of the state.
struct PackedLimits {
  uint32_t hash_entries_max = 512;
  uint32_t hash_value_bytes_max = 64;
  uint32_t set_intset_entries_max = 512;
  uint32_t sorted_entries_max = 128;
  uint32_t sorted_member_bytes_max = 64;
};

}  // namespace cloakroom
