#include "store/rdb/crc64.h"

#include <array>
#include <cstddef>

#include "store/base/coding.h"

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

}  // namespace

uint64_t Crc64(uint64_t crc, std::string_view bytes) {
  const char* at = bytes.data();
  size_t left = bytes.size();
  for (; left >= kSlices; left -= kSlices, at += kSlices)
    crc = Fold(LoadInt<uint64_t>(at + 8), 0) ^ Fold(crc ^ LoadInt<uint64_t>(at), 8);
  for (; left > 0; --left, ++at)
    crc = kTables[0][(crc ^ static_cast<unsigned char>(*at)) & 0xFF] ^ (crc >> 8);
  return crc;
}

}  // namespace cloakroom
