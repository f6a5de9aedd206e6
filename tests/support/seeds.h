#pragma once

#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <optional>

namespace cloakroom {

/// CLOAKROOM_TEST_SEEDS, or 1. It may be a fraction.
inline double SeedFactor() {
  const char* const factor = std::getenv("CLOAKROOM_TEST_SEEDS");
  return factor == nullptr ? 1 : std::strtod(factor, nullptr);
}

/// How many seeds a random test tries: `count` times the factor, rounded up.
inline uint64_t SeedCount(uint64_t count) {
  return static_cast<uint64_t>(std::ceil(static_cast<double>(count) * SeedFactor()));
}

/// Whether there are too few seeds to meet every rare event.
inline bool HasFewSeeds() { return SeedFactor() < 1; }

/// The only seed to run, from CLOAKROOM_SIM_SEED.
inline std::optional<uint64_t> OneSeed() {
  const char* const seed = std::getenv("CLOAKROOM_SIM_SEED");
  if (seed == nullptr) return std::nullopt;
  return std::strtoull(seed, nullptr, 10);
}

}  // namespace cloakroom
