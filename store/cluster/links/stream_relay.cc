#include "store/cluster/links/stream_relay.h"

#include <utility>

namespace cloakroom {

StreamRelay::StreamRelay(StreamPtr from, std::function<void()> ended) : ended_(std::move(ended)) {
  from_.Take(std::move(from));
}

void StreamRelay::Join(StreamPtr to) {
  to_.Take(std::move(to));
  from_.Join(to_);
  to_.Join(from_);
}

void StreamRelay::End::Take(StreamPtr stream) {
  stream_ = std::move(stream);
  stream_->SetEvents(this);
}

void StreamRelay::End::Join(End& other) {
  other_ = &other;
  stream_->StartReading();
}

void StreamRelay::End::Received(size_t size_bytes) {
  relay_.out_.assign(relay_.space_.data(), size_bytes);
  if (!other_->stream_->Send(relay_.out_)) stream_->StopReading();
}

}  // namespace cloakroom
