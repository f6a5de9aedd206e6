#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <string_view>

#include "store/rdb/compact_form.h"

namespace cloakroom {

/// Decodes a signed little-endian integer of 1 to 8 bytes.
[[nodiscard]] inline int64_t LoadSigned(std::string_view bytes) {
  uint64_t value = 0;
  for (size_t i = bytes.size(); i-- > 0;) value = value << 8 | static_cast<uint8_t>(bytes[i]);
  const unsigned unused_bits = 64 - 8 * static_cast<unsigned>(bytes.size());
  return static_cast<int64_t>(value << unused_bits) >> unused_bits;
}

/// Calls `visit` with `number` in decimal.
[[nodiscard]] inline bool VisitInteger(CompactVisit visit, int64_t number) {
  const fmt::format_int digits(number);
  return visit(std::string_view(digits.data(), digits.size()));
}

}  // namespace cloakroom
