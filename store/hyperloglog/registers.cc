#include "store/hyperloglog/registers.h"

#include <bit>
#include <cstring>

#include "store/base/vectorized.h"

namespace cloakroom {
namespace {

// Sixteen registers, also in pairs and in fours. All supported processors have vectors of this
// size.
using Ranks = uint8_t __attribute__((vector_size(16)));
using RankPairs = uint16_t __attribute__((vector_size(16)));
using RankGroups = uint32_t __attribute__((vector_size(16)));
constexpr size_t kDenseRanksBytes = 12;

[[gnu::always_inline]] inline Ranks LoadRanks(const void* from) {
  Ranks ranks;
  std::memcpy(&ranks, from, sizeof ranks);
  return ranks;
}

CLOAKROOM_VECTORIZED void RaiseAllRanks(uint8_t* to, const char* dense) {
#pragma GCC unroll 4
  for (size_t at = 0; at < kHllRegisters; at += sizeof(Ranks), dense += kDenseRanksBytes) {
    const Ranks loaded = LoadRanks(dense + kDenseRanksBytes - sizeof(Ranks));
    // Two registers get two bytes. They begin at the first bit in one pair, and at the fifth in the
    // next, so the multiplication aligns both with the end.
    const auto bytes = std::bit_cast<RankPairs>(__builtin_shufflevector(
        loaded, loaded, 4, 5, 5, 6, 7, 8, 8, 9, 10, 11, 11, 12, 13, 14, 14, 15));
    const RankPairs pairs = bytes * RankPairs{16, 1, 16, 1, 16, 1, 16, 1};
    const auto ranks = std::bit_cast<Ranks>((pairs >> 4 & 0x3f) | (pairs >> 2 & 0x3f00));
    const Ranks old = LoadRanks(to + at);
    const Ranks raised = ranks > old ? ranks : old;
    std::memcpy(to + at, &raised, sizeof raised);
  }
}

CLOAKROOM_VECTORIZED void WriteAllRanks(const uint8_t* from, char* dense) {
  for (size_t at = 0; at < kHllRegisters; at += sizeof(Ranks), dense += kDenseRanksBytes) {
    const auto spread = std::bit_cast<RankPairs>(LoadRanks(from + at));
    const auto pairs = std::bit_cast<RankGroups>((spread & 0x3f) | (spread >> 8) << 6);
    const RankGroups groups = (pairs & 0xfff) | (pairs >> 16) << 12;
    const auto bytes = std::bit_cast<Ranks>(groups);
    const Ranks written =
        __builtin_shufflevector(bytes, bytes, 0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, 0, 0, 0, 0);
    std::memcpy(dense, &written, kDenseRanksBytes);
  }
}

/// Counts in columns, whose sums fit into a byte.
CLOAKROOM_VECTORIZED uint32_t CountOfRank(const uint8_t* registers, uint8_t rank) {
  constexpr size_t kColumns = 128;
  static_assert(kHllRegisters / kColumns <= UINT8_MAX);
  uint8_t counts[kColumns] = {};
  for (size_t row = 0; row < kHllRegisters; row += kColumns)
#pragma GCC unroll 8
    for (size_t column = 0; column < kColumns; column += sizeof(Ranks)) {
      // A comparison gives -1 where it holds.
      const auto is_equal = std::bit_cast<Ranks>(LoadRanks(registers + row + column) == rank);
      const Ranks sums = LoadRanks(counts + column) - is_equal;
      std::memcpy(counts + column, &sums, sizeof sums);
    }
  uint32_t count = 0;
  for (const uint8_t each : counts) count += each;
  return count;
}

}  // namespace

void RaiseToDense(HllRegisters& to, const char* dense) { RaiseAllRanks(to.data(), dense); }

void WriteDense(const HllRegisters& registers, char* dense) {
  WriteAllRanks(registers.data(), dense);
}

// A pass for each rank is faster than one pass that increments counters, each of which would wait
// for its last increment.
RankCounts CountRanks(const HllRegisters& registers) {
  RankCounts counts{};
  size_t counted = 0;
  for (uint8_t rank = 0; rank < counts.size() && counted < kHllRegisters; ++rank)
    counted += counts[rank] = CountOfRank(registers.data(), rank);
  return counts;
}

}  // namespace cloakroom
