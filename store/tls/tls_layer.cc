#include "store/tls/tls_layer.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/tls/tls_stream.h"

namespace cloakroom {

TlsLayer::TlsLayer(Scheduler& scheduler, uint32_t records_max, TimeMs handshake_max_ms)
    : scheduler_(scheduler),
      records_max_(records_max),
      handshake_max_ms_(handshake_max_ms),
      timer_(scheduler.MakeTimer([this] { ResumeAll(); })) {}

TlsLayer::~TlsLayer() { CHECK(later_.empty()); }

StreamPtr TlsLayer::Secure(StreamPtr plain, TlsSide side, const TlsContext& context, Done done,
                           const std::string& host) {
  auto* const stream = new TlsStream(*this, std::move(plain), context.has_keys(), std::move(done));
  stream->Begin(side, context, host);
  return StreamPtr(stream);
}

/// Schedules a stream to resume. It also needs an event-loop iteration, because a timer alone does
/// not cause input to be processed.
void TlsLayer::Later(TlsStream& stream) {
  if (std::exchange(stream.resumes_, true)) return;
  if (later_.empty()) {
    timer_->Start(0);
    scheduler_.RequestIteration();
  }
  later_.push_back(&stream);
}

bool TlsLayer::AdmitHandshake(TlsStream& stream) {
  if (handshakes_ == 0) timer_->Start(0);
  if (++handshakes_ <= kHandshakesMax) return true;
  queued_.push_back(&stream);
  return false;
}

void TlsLayer::CountRead(TlsStream& stream) {
  if (stream.keeps_buffers_ || buffer_keepers_ == kBufferKeepersMax || ++stream.reads_ < kBusyReads)
    return;
  stream.keeps_buffers_ = true;
  ++buffer_keepers_;
  stream.tls_->KeepBuffers();
}

void TlsLayer::Forget(const TlsStream& stream) {
  if (stream.keeps_buffers_) --buffer_keepers_;
  if (stream.is_queued_) std::erase(queued_, &stream);
  if (!stream.resumes_) return;
  std::erase(later_, &stream);
  for (TlsStream*& each : resuming_)
    if (each == &stream) each = nullptr;
}

void TlsLayer::ResumeAll() {
  scheduler_.RequestIteration();
  for (handshakes_ = 0; handshakes_ < kHandshakesMax && !queued_.empty(); ++handshakes_) {
    queued_.front()->is_queued_ = false;
    Later(*queued_.front());
    queued_.pop_front();
  }
  if (handshakes_ > 0) timer_->Start(0);
  resuming_ = std::exchange(later_, {});
  for (size_t i = 0; i < resuming_.size(); ++i) {
    TlsStream* const stream = std::exchange(resuming_[i], nullptr);
    if (stream == nullptr) continue;  // The stream was closed after it was queued.
    stream->resumes_ = false;
    stream->Resume();
  }
  resuming_.clear();
}

}  // namespace cloakroom
