#include "store/base/crc32c.h"

#include <array>

#include "store/base/coding.h"

#if defined(__x86_64__)
#include <nmmintrin.h>
#elif defined(__aarch64__)
#include <sys/auxv.h>
#endif

namespace cloakroom {
namespace {

constexpr uint32_t kPolynomial = 0x82f63b78;  // The polynomial is bit-reversed: bit 0 is x^31.
constexpr size_t kWordBytes = 8;

using Tables = std::array<std::array<uint32_t, 256>, kWordBytes>;

/// tables[k][b] is the contribution of byte b to the CRC when k more bytes follow it in the word.
constexpr Tables MakeCrc32cTables() {
  Tables tables{};
  for (uint32_t byte = 0; byte < 256; ++byte) {
    uint32_t crc = byte;
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) != 0 ? kPolynomial : 0);
    tables[0][byte] = crc;
  }
  for (uint32_t byte = 0; byte < 256; ++byte)
    for (size_t k = 1; k < kWordBytes; ++k)
      tables[k][byte] = (tables[k - 1][byte] >> 8) ^ tables[0][tables[k - 1][byte] & 0xff];
  return tables;
}
constexpr Tables kCrc32cTables = MakeCrc32cTables();

#if defined(__x86_64__)
#define CLOAKROOM_CRC_TARGET __attribute__((target("sse4.2")))

CLOAKROOM_CRC_TARGET inline uint32_t SumWord(uint32_t sum, const char* at) {
  return static_cast<uint32_t>(_mm_crc32_u64(sum, LoadInt<uint64_t>(at)));
}
CLOAKROOM_CRC_TARGET inline uint32_t SumHalfWord(uint32_t sum, const char* at) {
  return _mm_crc32_u32(sum, LoadInt<uint32_t>(at));
}
CLOAKROOM_CRC_TARGET inline uint32_t SumByte(uint32_t sum, const char* at) {
  return _mm_crc32_u8(sum, static_cast<unsigned char>(*at));
}

const bool kHasInstruction = __builtin_cpu_supports("sse4.2") != 0;
#elif defined(__aarch64__)
#define CLOAKROOM_CRC_TARGET

// These use inline assembly, because g++ and clang enable per-function intrinsics in different
// ways.
inline uint32_t SumWord(uint32_t sum, const char* at) {
  asm volatile(".arch_extension crc\ncrc32cx %w0, %w0, %x1"
               : "+r"(sum)
               : "r"(LoadInt<uint64_t>(at)));
  return sum;
}
inline uint32_t SumHalfWord(uint32_t sum, const char* at) {
  asm volatile(".arch_extension crc\ncrc32cw %w0, %w0, %w1"
               : "+r"(sum)
               : "r"(LoadInt<uint32_t>(at)));
  return sum;
}
inline uint32_t SumByte(uint32_t sum, const char* at) {
  asm volatile(".arch_extension crc\ncrc32cb %w0, %w0, %w1" : "+r"(sum) : "r"(*at));
  return sum;
}

const bool kHasInstruction = (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
#endif

#if defined(CLOAKROOM_CRC_TARGET)
// The instruction takes three cycles, but one can start in each. Long input is therefore summed in
// three lanes at once.
constexpr size_t kLaneBytes = 512;

/// What each byte of a sum contributes to it after a lane of zeros.
constexpr auto kAfterLane = [] {
  std::array<std::array<uint32_t, 256>, 4> after{};
  for (size_t bit = 0; bit < 32; ++bit) {
    uint32_t sum = uint32_t{1} << bit;
    for (size_t i = 0; i < kLaneBytes; ++i) sum = (sum >> 8) ^ kCrc32cTables[0][sum & 0xff];
    for (size_t byte = 0; byte < 256; ++byte)
      if ((byte >> bit % 8 & 1) != 0) after[bit / 8][byte] ^= sum;
  }
  return after;
}();

uint32_t AfterLane(uint32_t sum) {
  return kAfterLane[0][sum & 0xff] ^ kAfterLane[1][sum >> 8 & 0xff] ^
         kAfterLane[2][sum >> 16 & 0xff] ^ kAfterLane[3][sum >> 24];
}

CLOAKROOM_CRC_TARGET uint32_t ByInstruction(std::string_view bytes, uint32_t crc) {
  const char* at = bytes.data();
  const char* const end = at + bytes.size();
  uint32_t sum = ~crc;
  for (; end - at >= static_cast<ptrdiff_t>(3 * kLaneBytes); at += 3 * kLaneBytes) {
    uint32_t second = 0;
    uint32_t third = 0;
    for (size_t i = 0; i < kLaneBytes; i += kWordBytes) {
      sum = SumWord(sum, at + i);
      second = SumWord(second, at + kLaneBytes + i);
      third = SumWord(third, at + 2 * kLaneBytes + i);
    }
    sum = AfterLane(AfterLane(sum) ^ second) ^ third;
  }
  for (; end - at >= 8; at += 8) sum = SumWord(sum, at);
  if (end - at >= 4) {
    sum = SumHalfWord(sum, at);
    at += 4;
  }
  for (; at != end; ++at) sum = SumByte(sum, at);
  return ~sum;
}
#endif

}  // namespace

uint32_t Crc32cByTable(std::string_view bytes, uint32_t crc) {
  const char* at = bytes.data();
  const char* const end = at + bytes.size();
  uint32_t sum = ~crc;
  // Process eight bytes at a time (slicing-by-8, Kounavis and Berry, 2005).
  for (; end - at >= static_cast<ptrdiff_t>(kWordBytes); at += kWordBytes) {
    const uint64_t word = LoadInt<uint64_t>(at) ^ sum;
    sum = 0;
    for (size_t i = 0; i < kWordBytes; ++i)
      sum ^= kCrc32cTables[kWordBytes - 1 - i][(word >> (8 * i)) & 0xff];
  }
  for (; at != end; ++at)
    sum = (sum >> 8) ^ kCrc32cTables[0][(sum ^ static_cast<unsigned char>(*at)) & 0xff];
  return ~sum;
}

uint32_t Crc32c(std::string_view bytes, uint32_t crc) {
#if defined(CLOAKROOM_CRC_TARGET)
  if (kHasInstruction) return ByInstruction(bytes, crc);
#endif
  return Crc32cByTable(bytes, crc);
}

}  // namespace cloakroom
