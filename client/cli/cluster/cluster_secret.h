#pragma once

#include <algorithm>
#include <array>
#include <span>
#include <string>

#include "store/base/base64url.h"

namespace cloakroom {

inline constexpr size_t kClusterSecretBytes = 32;

/// Encodes 32 random bytes as a secret for cluster-secret-file: 43 characters of base64url.
[[nodiscard]] inline std::string ClusterSecretText(
    std::span<const unsigned char, kClusterSecretBytes> random) {
  std::array<unsigned char, kClusterSecretBytes + 1> padded{};  // a multiple of three
  std::copy(random.begin(), random.end(), padded.begin());
  std::string text(padded.size() / 3 * 4, '\0');
  PutBase64Url(text.data(), padded.data(), padded.size());
  text.pop_back();  // the last character encodes only padding
  return text;
}

}  // namespace cloakroom
