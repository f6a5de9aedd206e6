#pragma once

#include <absl/strings/escaping.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/check.h"

namespace cloakroom {

inline constexpr char kBase64Url[] =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/// Encodes `bytes` as base64url without padding. Precondition: `size` is a multiple of 3, and `out`
/// has space for size / 3 * 4 characters.
inline void PutBase64Url(char* out, const unsigned char* bytes, size_t size) {
  DCHECK(size % 3 == 0);
  for (size_t i = 0; i < size; i += 3, out += 4) {
    const uint32_t group = uint32_t{bytes[i]} << 16 | uint32_t{bytes[i + 1]} << 8 | bytes[i + 2];
    out[0] = kBase64Url[group >> 18];
    out[1] = kBase64Url[group >> 12 & 63];
    out[2] = kBase64Url[group >> 6 & 63];
    out[3] = kBase64Url[group & 63];
  }
}

[[nodiscard]] inline std::string ToBase64Url(std::string_view bytes) {
  return absl::WebSafeBase64Escape({bytes.data(), bytes.size()});
}

/// Returns "" if `text` is malformed.
[[nodiscard]] inline std::string FromBase64Url(std::string_view text) {
  std::string bytes;
  return absl::WebSafeBase64Unescape({text.data(), text.size()}, &bytes) ? bytes : "";
}

}  // namespace cloakroom
