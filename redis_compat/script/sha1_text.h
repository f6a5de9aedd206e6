#pragma once

#include <array>
#include <optional>
#include <string_view>

namespace cloakroom {

/// A SHA-1 in 40 hexadecimal digits of lower case, by which Redis names scripts.
using Sha1Text = std::array<char, 40>;
[[nodiscard]] Sha1Text Sha1TextOf(std::string_view bytes);
/// A client's name of a script, in lower case. No value: it has another size.
[[nodiscard]] std::optional<Sha1Text> ReadSha1Text(std::string_view sha);

}  // namespace cloakroom
