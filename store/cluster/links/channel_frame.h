#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cloakroom {

// The frames in which a StreamMultiplexer sends its channels. PROTOCOL.md describes them.

/// The numbers are part of the protocol: never reuse one.
enum class ChannelFrameKind : uint8_t {
  kOpen = 1,    // a greeting for the code that accepts the channel
  kData = 2,    // bytes of the channel
  kCredit = 3,  // how many more bytes the receiver of this frame may send, as u32
  kClose = 4,   // u8: 0 if all written data was sent, 1 if it was truncated
  kPing = 5,    // no channel, no payload; answered with kPong
  kPong = 6,
  kLabel = 7,  // no channel; the payload is a LinkLabel
};

/// A frame header. The payload follows it.
struct ChannelFrame {
  uint32_t number = 0;  // the channel, in the sender's numbering
  ChannelFrameKind kind{};
  uint16_t size_bytes = 0;  // the size of the payload
};

inline constexpr size_t kChannelFrameHeadBytes = 6;
inline constexpr uint32_t kChannelsMax = 1U << 24;
inline constexpr size_t kGreetingBytesMax = 4096;
/// Longer data is sent in several frames.
inline constexpr size_t kChannelDataBytesMax = size_t{32} << 10;

void AppendChannelFrame(std::string& out, ChannelFrameKind kind, uint32_t number,
                        std::string_view payload);

/// Parses the header at the start of `bytes`, without validation. No value: too few bytes.
[[nodiscard]] std::optional<ChannelFrame> ReadChannelFrame(std::string_view bytes);

}  // namespace cloakroom
