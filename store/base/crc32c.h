#pragma once

#include <cstdint>
#include <string_view>

namespace cloakroom {

/// CRC-32C (Castagnoli; RFC 3720, appendix B.4) of `bytes`, extending `crc`: Crc32c(b, Crc32c(a))
/// is the checksum of a followed by b. About 8 bytes per 3 cycles with hardware support.
[[nodiscard]] uint32_t Crc32c(std::string_view bytes, uint32_t crc = 0);

/// Table-driven Crc32c, for tests and for processors without the instruction.
[[nodiscard]] uint32_t Crc32cByTable(std::string_view bytes, uint32_t crc = 0);

}  // namespace cloakroom
