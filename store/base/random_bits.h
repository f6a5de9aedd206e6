#pragma once

#include <cstdint>

#include "store/base/function_ref.h"

namespace cloakroom {

/// Returns 64 random bits per call. Code that may not depend on store/env takes this instead of a
/// Random, which converts to it.
using RandomBits = FunctionRef<uint64_t()>;

/// A bijective bit mixer.
[[nodiscard]] constexpr uint64_t MixBits(uint64_t x) {
  x = (x ^ (x >> 30)) * 0xBF58476D1CE4E5B9;
  x = (x ^ (x >> 27)) * 0x94D049BB133111EB;
  return x ^ (x >> 31);
}

/// Returns the next output of SplitMix64, a fast deterministic generator. Not for secrets.
[[nodiscard]] constexpr uint64_t SplitMix64(uint64_t& state) {
  return MixBits(state += 0x9E3779B97F4A7C15);
}

/// An integer in [0, bound) from 64 random bits (Lemire's multiply-shift). Precondition: bound > 0.
[[nodiscard]] inline uint64_t ScaleBits(uint64_t bits, uint64_t bound) {
  __extension__ using Wide = unsigned __int128;
  return static_cast<uint64_t>((static_cast<Wide>(bits) * bound) >> 64);
}

}  // namespace cloakroom
