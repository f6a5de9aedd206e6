#include "store/cluster/links/channel_frame.h"

#include "store/base/check.h"
#include "store/base/coding.h"

namespace cloakroom {
namespace {

constexpr unsigned kKindShift = 24;  // the channel number and the frame kind share 32 bits
constexpr size_t kFrameSizeAt = 4;

}  // namespace

void AppendChannelFrame(std::string& out, ChannelFrameKind kind, uint32_t number,
                        std::string_view payload) {
  DCHECK(number < kChannelsMax && payload.size() <= UINT16_MAX);
  AppendInt(out, number | uint32_t{static_cast<uint8_t>(kind)} << kKindShift);
  AppendInt(out, static_cast<uint16_t>(payload.size()));
  out.append(payload);
}

std::optional<ChannelFrame> ReadChannelFrame(std::string_view bytes) {
  if (bytes.size() < kChannelFrameHeadBytes) return std::nullopt;
  const auto first = LoadInt<uint32_t>(bytes.data());
  return ChannelFrame{.number = first % kChannelsMax,
                      .kind = static_cast<ChannelFrameKind>(first >> kKindShift),
                      .size_bytes = LoadInt<uint16_t>(bytes.data() + kFrameSizeAt)};
}

}  // namespace cloakroom
