#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/time.h"
#include "store/cluster/links/channel_carrier.h"
#include "store/cluster/links/channel_frame.h"
#include "store/cluster/links/link_channel.h"
#include "store/cluster/links/link_label.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"

namespace cloakroom {

class StreamMultiplexer;
using StreamMultiplexerPtr = std::unique_ptr<StreamMultiplexer, Closer>;

/// Multiplexes channels over one stream, the carrier. Both ends need a StreamMultiplexer, and
/// either can open channels. See PROTOCOL.md for the frames. A dead peer is detected after kGoneMs,
/// which is long because a command may block the peer for seconds.
class StreamMultiplexer final : private StreamEvents {
 public:
  static constexpr TimeMs kAskMs = 2000;  // ping the peer after this long without input
  static constexpr TimeMs kGoneMs = 5 * kAskMs;

  /// Called from the loop. Each of them may close the multiplexer.
  struct Events {
    /// The peer has opened a channel. It is closed unless the handler keeps it.
    std::function<void(LinkChannelPtr channel, std::string_view greeting)> accepted{};
    /// The carrier has closed, or the peer has violated the protocol. All channels have already
    /// been notified. `reason` is for the log.
    std::function<void(const std::string& reason)> broken{};
    /// The other side has called SetLabel.
    std::function<void(const LinkLabel& label)> labelled{};
  };

  /// `carrier` has just been connected or accepted. `scheduler` is that of its loop.
  [[nodiscard]] static StreamMultiplexerPtr Over(Scheduler& scheduler, StreamPtr carrier,
                                                 Events events);

  /// Opens a channel, which is writable immediately. The peer receives `greeting` with it.
  ///   greeting  at most kGreetingBytesMax
  ///   returns   nullptr if the carrier is broken
  [[nodiscard]] LinkChannelPtr Open(std::string_view greeting);

  /// Sends `label` ahead of all later frames, unless it is the one that was sent last.
  void SetLabel(const LinkLabel& label);

  /// Sends the channels' buffered output now. Otherwise it is sent after the current iteration, or
  /// batched with the requests of the next few: see Timer::StartAfterInput.
  void Flush() { carrier_.Flush(); }

  /// Whether a channel has written anything since the last call.
  [[nodiscard]] bool TakeUsed() { return carrier_.TakeUsed(); }

  /// The number of channels that this side has not closed.
  [[nodiscard]] size_t channels() const { return channels_; }

  /// Breaks the carrier and notifies the channels synchronously. No Events callback follows. Must
  /// not be called from an event of this multiplexer or its channels.
  void Abort();

  /// Closes the carrier and invalidates this pointer. No Events callback follows. The channels get
  /// their Broken event later, from the event loop.
  void Close();

 private:
  /// An entry in a channel table. It can be reused when both sides have closed the channel.
  struct Place {
    LinkChannel* channel = nullptr;  // nullptr: closed here
    bool closed_there = true;
    [[nodiscard]] bool is_free() const { return channel == nullptr && closed_there; }
  };
  class FromLoop;

  StreamMultiplexer(Scheduler& scheduler, StreamPtr carrier, Events events);
  ~StreamMultiplexer() override = default;

  // Events of the carrier
  [[nodiscard]] std::span<char> ReadSpace() override;
  void Received(size_t size_bytes) override;
  void Ended() override;
  void Broken() override;
  void Written() override;

  // Received frames
  [[nodiscard]] bool TakeFrame(std::string_view& bytes);
  void BeginData(const ChannelFrame& frame);
  void Take(const ChannelFrame& frame, std::string_view payload);
  void Accept(uint32_t number, std::string_view greeting);
  void Watch();

  [[nodiscard]] LinkChannelPtr Add(uint32_t number);
  [[nodiscard]] Place* Find(uint32_t number);
  [[nodiscard]] LinkChannel* FindChannel(uint32_t number);
  /// Called when this side closes a channel. May delete this object.
  void Forget(uint32_t number);
  void FreeIfUnused(uint32_t number);
  void Resume();
  void StepAll(void (LinkChannel::*step)());
  void Break(const std::string& reason);
  void DeleteIfUnused();

  Scheduler& scheduler_;
  ChannelCarrier carrier_;
  Stream::Info info_;  // the underlying stream's details, shared by its channels
  Events events_;
  LinkLabel label_;               // the last one that was sent
  std::unique_ptr<Timer> watch_;  // fires every kAskMs
  int unanswered_asks_ = 0;       // firings of watch_ since the last contact

  // The channel tables, by number: one for each side that opens channels.
  std::array<std::vector<Place>, 2> places_;
  std::vector<uint32_t> free_;  // channel numbers that this side can reuse
  size_t channels_ = 0;
  std::vector<uint32_t> resuming_;  // the channels of the current StepAll

  uint32_t data_number_ = 0;  // the channel of the data frame being received
  size_t data_left_ = 0;      // the bytes missing from that frame
  size_t kept_bytes_ = 0;     // the size of an incomplete frame in space_
  std::array<char, size_t{64} << 10> space_;

  bool from_loop_ = false;  // in an event of the carrier or the timer
  bool closed_ = false;
};

}  // namespace cloakroom
