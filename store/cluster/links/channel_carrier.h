#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/cluster/links/channel_frame.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// The stream that all channels of a StreamMultiplexer share. Buffers their outgoing frames, and
/// tracks which channels need a callback from the event loop.
class ChannelCarrier {
 public:
  /// `resume` runs right after an iteration that called Put or Later, although a few small requests
  /// may first wait for more input. It must call TakeLater and then Flush.
  ChannelCarrier(Scheduler& scheduler, StreamPtr stream, std::function<void()> resume)
      : stream_(std::move(stream)), timer_(scheduler.MakeTimer(std::move(resume))) {}

  /// Precondition: !broken()
  [[nodiscard]] Stream& stream() { return *stream_; }
  [[nodiscard]] bool broken() const { return stream_ == nullptr; }
  /// Closes the stream. Unwritten and future frames are dropped.
  void Break();

  void Put(ChannelFrameKind kind, uint32_t number, std::string_view payload);
  /// Writes as much of the buffered frames as the stream accepts.
  void Flush();
  /// Whether a data frame was buffered since the last call.
  [[nodiscard]] bool TakeUsed() { return std::exchange(used_, false); }
  /// Whether the buffer has space for more data. Flushes it first if it is full.
  [[nodiscard]] bool HasCapacity();

  /// Schedules a callback for a channel from the event loop.
  void Later(uint32_t number);
  /// Schedules a callback for a channel when HasCapacity may have become true.
  void AwaitCapacity(uint32_t number) { blocked_.push_back(number); }
  /// Moves the channels scheduled by Later to `numbers`, which must be empty.
  void TakeLater(std::vector<uint32_t>& numbers) { numbers.swap(later_); }
  /// Moves the channels scheduled by AwaitCapacity to `numbers`, which must be empty.
  void TakeBlocked(std::vector<uint32_t>& numbers) { numbers.swap(blocked_); }

 private:
  StreamPtr stream_;
  std::unique_ptr<Timer> timer_;  // calls `resume`
  std::string out_;               // unwritten frames
  std::vector<uint32_t> later_;
  std::vector<uint32_t> blocked_;
  bool used_ = false;
  bool batching_ = false;  // whether all frames in out_ may wait for further input
};

}  // namespace cloakroom
