#include "store/rdb/crc64.h"

#include <array>
#include <cstddef>
#include <cstring>

#include "store/base/coding.h"

#if defined(__x86_64__)
#include <wmmintrin.h>
#endif

namespace cloakroom {
namespace {

constexpr uint64_t kReflectedPolynomial = 0x95ac9329ac4bc9b5;
constexpr size_t kSlices = 16;

using Tables = std::array<std::array<uint64_t, 256>, kSlices>;

/// tables[k][b]: how byte b changes the checksum if k more bytes follow it.
constexpr Tables MakeTables() {
  Tables tables{};
  for (uint64_t byte = 0; byte < 256; ++byte) {
    uint64_t crc = byte;
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) * kReflectedPolynomial);
    tables[0][byte] = crc;
  }
  for (size_t k = 1; k < kSlices; ++k)
    for (size_t byte = 0; byte < 256; ++byte) {
      const uint64_t before = tables[k - 1][byte];
      tables[k][byte] = tables[0][before & 0xFF] ^ (before >> 8);
    }
  return tables;
}

constexpr Tables kTables = MakeTables();

/// How the eight bytes of `word` change the checksum if `following` more bytes follow them.
inline uint64_t Fold(uint64_t word, size_t following) {
  uint64_t crc = 0;
#pragma GCC unroll 8
  for (size_t k = 0; k < 8; ++k) crc ^= kTables[following + 7 - k][(word >> (8 * k)) & 0xFF];
  return crc;
}

uint64_t Crc64ByTables(uint64_t crc, std::string_view bytes) {
  const char* at = bytes.data();
  size_t left = bytes.size();
  for (; left >= kSlices; left -= kSlices, at += kSlices)
    crc = Fold(LoadInt<uint64_t>(at + 8), 0) ^ Fold(crc ^ LoadInt<uint64_t>(at), 8);
  for (; left > 0; --left, ++at)
    crc = kTables[0][(crc ^ static_cast<unsigned char>(*at)) & 0xFF] ^ (crc >> 8);
  return crc;
}

#if defined(__x86_64__)
constexpr size_t kFoldBytes = 64;

/// x to the power of `n`, modulo the polynomial. Bit 63 is the coefficient of 1.
constexpr int64_t PowerOfX(size_t n) {
  uint64_t power = uint64_t{1} << 63;
  for (; n > 0; --n) power = (power >> 1) ^ ((power & 1) * kReflectedPolynomial);
  return static_cast<int64_t>(power);
}

/// Folds each block into the next, by carry-less multiplication, which leaves one block with the
/// checksum of all. A product of reflected numbers has an extra factor x.
///   precondition  `blocks` has a positive multiple of kFoldBytes
__attribute__((target("pclmul"))) uint64_t Crc64ByFolding(uint64_t crc, std::string_view blocks) {
  constexpr int64_t kForLow = PowerOfX(8 * kFoldBytes + 64 - 1);
  constexpr int64_t kForHigh = PowerOfX(8 * kFoldBytes - 1);
  const __m128i factors = _mm_set_epi64x(kForHigh, kForLow);
  __m128i sums[kFoldBytes / sizeof(__m128i)];
  std::memcpy(sums, blocks.data(), kFoldBytes);
  sums[0] ^= _mm_cvtsi64_si128(static_cast<int64_t>(crc));
  for (size_t at = kFoldBytes; at < blocks.size();) {
#pragma GCC unroll 4
    for (__m128i& sum : sums) {
      sum = _mm_clmulepi64_si128(sum, factors, 0x00) ^ _mm_clmulepi64_si128(sum, factors, 0x11) ^
            _mm_loadu_si128(reinterpret_cast<const __m128i*>(blocks.data() + at));
      at += sizeof sum;
    }
  }
  return Crc64ByTables(0, {reinterpret_cast<const char*>(sums), kFoldBytes});
}

const bool kCanFold = __builtin_cpu_supports("pclmul") != 0;
#endif

}  // namespace

uint64_t Crc64(uint64_t crc, std::string_view bytes) {
#if defined(__x86_64__)
  if (kCanFold && bytes.size() >= 2 * kFoldBytes) {
    const size_t folded = bytes.size() - bytes.size() % kFoldBytes;
    return Crc64ByTables(Crc64ByFolding(crc, bytes.substr(0, folded)), bytes.substr(folded));
  }
#endif
  return Crc64ByTables(crc, bytes);
}

}  // namespace cloakroom
