#pragma once

#include <array>
#include <string_view>

namespace cloakroom {

using Sha256Hash = std::array<unsigned char, 32>;

[[nodiscard]] Sha256Hash Sha256(std::string_view bytes);

}  // namespace cloakroom
