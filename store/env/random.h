#pragma once

#include <cstddef>
#include <cstdint>

#include "store/base/random_bits.h"

namespace cloakroom {

/// The only source of randomness. Servers use the kernel's CSPRNG, and tests a seeded generator.
class Random {
 public:
  virtual ~Random() = default;

  /// Fills `out` with `size_bytes` cryptographically secure random bytes.
  virtual void Fill(void* out, size_t size_bytes) = 0;

  /// 64 cheap random bits for sampling (RANDOMKEY, eviction), not for secrets.
  [[nodiscard]] virtual uint64_t Next() = 0;

  /// A random number in [0, bound) for sampling. Precondition: bound > 0.
  [[nodiscard]] uint64_t Below(uint64_t bound) { return ScaleBits(Next(), bound); }

  /// Lets a Random be passed as RandomBits.
  uint64_t operator()() { return Next(); }
};

}  // namespace cloakroom
