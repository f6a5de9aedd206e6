#pragma once

namespace cloakroom {

/// Prefetches the cache line of `at`, which may be any address. The empty asm keeps the optimizer
/// from dropping functions and lookups whose only effect is a prefetch.
inline void Prefetch(const void* at) {
  __builtin_prefetch(at);
  asm volatile("");
}

}  // namespace cloakroom
