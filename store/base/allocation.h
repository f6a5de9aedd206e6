#pragma once

#include <new>

#include "store/base/check.h"

namespace cloakroom {

/// Unless `succeeded`, terminates the process like a failed operator new. For malloc, mmap and
/// allocations inside libraries.
inline void CheckAllocation(bool succeeded) {
  if (succeeded) [[likely]]
    return;
  if (const std::new_handler handler = std::get_new_handler()) handler();
  CheckFailed("an allocation has failed", __FILE__, __LINE__);
}

}  // namespace cloakroom
