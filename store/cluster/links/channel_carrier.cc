#include "store/cluster/links/channel_carrier.h"

namespace cloakroom {
namespace {

// Channels must wait while this many bytes are buffered for the underlying stream.
constexpr size_t kGatheredBytesMax = size_t{1} << 20;
// The buffer capacity kept between iterations.
constexpr size_t kGatheredBytesKept = size_t{256} << 10;
constexpr size_t kBatchBytes = 1400;  // batching more than one network packet gains little

}  // namespace

void ChannelCarrier::Break() {
  stream_.reset();
  std::string().swap(out_);
}

void ChannelCarrier::Put(ChannelFrameKind kind, uint32_t number, std::string_view payload) {
  used_ = used_ || kind == ChannelFrameKind::kData;
  if (broken()) return;
  const bool is_first = out_.empty();
  AppendChannelFrame(out_, kind, number, payload);
  // Requests travel on the channels that this side has opened, which have even numbers. Replies are
  // never held back, because the primary has checked its lease for this iteration only.
  const bool may_wait = kind == ChannelFrameKind::kData && number % 2 == 0 &&
                        out_.size() < kBatchBytes && later_.empty();
  if (is_first && may_wait) {
    batching_ = true;
    timer_->StartAfterInput();
  } else if (is_first || (batching_ && !may_wait)) {
    batching_ = false;
    timer_->Start(0);
  }
}

void ChannelCarrier::Flush() {
  if (broken() || out_.empty()) return;
  // After a partial send, the stream calls Written once the remaining bytes have been sent.
  const bool all = stream_->Send(out_);
  if (all && out_.capacity() > kGatheredBytesKept) std::string().swap(out_);
  if (later_.empty()) timer_->Stop();
}

bool ChannelCarrier::HasCapacity() {
  if (out_.size() >= kGatheredBytesMax) Flush();
  return out_.size() < kGatheredBytesMax;
}

void ChannelCarrier::Later(uint32_t number) {
  if (later_.empty()) timer_->Start(0);
  later_.push_back(number);
}

}  // namespace cloakroom
