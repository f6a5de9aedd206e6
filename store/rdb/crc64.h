#pragma once

#include <cstdint>
#include <string_view>

namespace cloakroom {

/// The checksum of RDB files: CRC-64/Jones (0xad93d23594c935a9), reflected, initial value 0, no
/// final xor. `crc` is the checksum of the preceding bytes. Slicing-by-8, about 1 byte per cycle.
[[nodiscard]] uint64_t Crc64(uint64_t crc, std::string_view bytes);

}  // namespace cloakroom
