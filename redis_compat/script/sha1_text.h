#pragma once

#include <array>
#include <optional>
#include <string_view>

namespace cloakroom {

/// A SHA-1 as 40 lower-case hex digits, which is how Redis identifies scripts.
using Sha1Text = std::array<char, 40>;
[[nodiscard]] Sha1Text Sha1TextOf(std::string_view bytes);
/// Lower-cases a SHA-1 given by a client. Returns nullopt if its length is wrong.
[[nodiscard]] std::optional<Sha1Text> ReadSha1Text(std::string_view sha);

}  // namespace cloakroom
