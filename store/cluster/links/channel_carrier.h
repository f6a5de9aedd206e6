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

/// The stream that channels share, with the frames that are yet to be written to it, and the
/// numbers of the channels that wait for a call from the loop.
class ChannelCarrier {
 public:
  /// `resume` is called right after a turn in which a frame was put or Later was called. A few
  /// small requests may wait for further input first. It must call TakeLater, and then Flush.
  ChannelCarrier(Scheduler& scheduler, StreamPtr stream, std::function<void()> resume)
      : stream_(std::move(stream)), timer_(scheduler.MakeTimer(std::move(resume))) {}

  /// Precondition: !broken()
  [[nodiscard]] Stream& stream() { return *stream_; }
  /// Whether Break was called.
  [[nodiscard]] bool broken() const { return stream_ == nullptr; }
  /// Closes the stream. Frames that were not written, or are put later, are dropped.
  void Break();

  void Put(ChannelFrameKind kind, uint32_t number, std::string_view payload);
  /// Writes the frames that were put, as far as the stream takes them.
  void Flush();
  /// Whether data was put since the last call.
  [[nodiscard]] bool TakeUsed() { return std::exchange(used_, false); }
  /// Whether data may be put.
  [[nodiscard]] bool HasRoom();

  /// Notes a channel that is to be called from the loop, soon.
  void Later(uint32_t number);
  /// Notes a channel that is to be called when HasRoom may have become true.
  void AwaitRoom(uint32_t number) { blocked_.push_back(number); }
  /// Moves the numbers that Later has noted to `numbers`, which is empty.
  void TakeLater(std::vector<uint32_t>& numbers) { numbers.swap(later_); }
  /// Moves the numbers that AwaitRoom has noted to `numbers`, which is empty.
  void TakeBlocked(std::vector<uint32_t>& numbers) { numbers.swap(blocked_); }

 private:
  StreamPtr stream_;
  std::unique_ptr<Timer> timer_;  // calls `resume`
  std::string out_;               // frames that are yet to be written
  std::vector<uint32_t> later_;
  std::vector<uint32_t> blocked_;
  bool used_ = false;
  bool batching_ = false;  // whether all frames in out_ may wait for further input
};

}  // namespace cloakroom
