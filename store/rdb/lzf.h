#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace cloakroom {

/// LZF, with which Redis compresses strings in dump files. A stream consists of
///   000nnnnn                       n + 1 bytes follow as they are
///   lllooooo oooooooo              copy l + 2 bytes from o + 1 bytes back, l in 1 .. 6
///   111ooooo nnnnnnnn oooooooo     copy n + 9 bytes from o + 1 bytes back
/// A copy may overlap the bytes that it makes.

/// The output of a stream is at most so many times as long as the stream.
inline constexpr size_t kLzfGrowthMax = 264 / 3;

/// Appends what `packed` unpacks to. False: it is no LZF stream, or does not give exactly `size`
/// bytes, and `out` is undefined. Allocates at most kLzfGrowthMax times packed.size().
[[nodiscard]] bool AppendUnpackedLzf(std::string_view packed, size_t size, std::string& out);

/// Appends an LZF stream for `bytes`. False: the stream would be longer than `packed_max`, and
/// `out` is unchanged. Takes about 5 ns a byte.
[[nodiscard]] bool AppendPackedLzf(std::string_view bytes, size_t packed_max, std::string& out);

}  // namespace cloakroom
