#include "store/cluster/links/channel_carrier.h"

namespace cloakroom {
namespace {

// What the channels have written and the stream has not taken. With more waiting, they wait.
constexpr size_t kGatheredBytesMax = size_t{1} << 20;
constexpr size_t kGatheredBytesKept = size_t{256} << 10;  // memory kept for the next turns

}  // namespace

void ChannelCarrier::Break() {
  stream_.reset();
  std::string().swap(out_);
}

void ChannelCarrier::Put(ChannelFrameKind kind, uint32_t number, std::string_view payload) {
  used_ = used_ || kind == ChannelFrameKind::kData;
  if (broken()) return;
  if (out_.empty()) timer_->Start(0);
  AppendChannelFrame(out_, kind, number, payload);
}

void ChannelCarrier::Flush() {
  if (broken() || out_.empty()) return;
  const bool all = stream_->Send(out_);  // if not, the event Written follows
  if (all && out_.capacity() > kGatheredBytesKept) std::string().swap(out_);
  if (later_.empty()) timer_->Stop();
}

bool ChannelCarrier::HasRoom() {
  if (out_.size() >= kGatheredBytesMax) Flush();
  return out_.size() < kGatheredBytesMax;
}

void ChannelCarrier::Later(uint32_t number) {
  if (later_.empty()) timer_->Start(0);
  later_.push_back(number);
}

}  // namespace cloakroom
