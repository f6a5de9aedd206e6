#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

namespace cloakroom {

// The loops over all registers of a HyperLogLog. A dense value packs four registers of six bits
// into three bytes, lowest bits first.

inline constexpr size_t kHllRegisters = 16384;
using HllRegisters = std::array<uint8_t, kHllRegisters>;
/// How many registers have each value.
using RankCounts = std::array<uint32_t, 64>;

/// Raises each register of `to` to the one in `dense`.
///   precondition  the four bytes before `dense` can be read
void RaiseToDense(HllRegisters& to, const char* dense);
void WriteDense(const HllRegisters& registers, char* dense);
[[nodiscard]] RankCounts CountRanks(const HllRegisters& registers);

}  // namespace cloakroom
