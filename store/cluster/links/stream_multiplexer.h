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

/// Many streams in one, the carrier. Both ends of the carrier need a StreamMultiplexer, and each of
/// them can open channels. PROTOCOL.md describes what they send. A peer that has vanished without a
/// word is noticed after kGoneMs. It must be that long, because a command of the peer may take
/// seconds.
class StreamMultiplexer final : private StreamEvents {
 public:
  static constexpr TimeMs kAskMs = 2000;  // a peer that has been silent for so long is asked
  static constexpr TimeMs kGoneMs = 5 * kAskMs;

  /// Called from the loop. Each of them may close the multiplexer.
  struct Events {
    /// The other side has opened a channel. A channel that is not kept is closed.
    std::function<void(LinkChannelPtr channel, std::string_view greeting)> accepted{};
    /// The carrier has ended, or has brought bytes that are not of the protocol. All channels have
    /// been told that they are broken. `reason` is for the log.
    std::function<void(const std::string& reason)> broken{};
    /// The other side has called SetLabel.
    std::function<void(const LinkLabel& label)> labelled{};
  };

  /// `carrier` has just been connected or accepted. `scheduler` is that of its loop.
  [[nodiscard]] static StreamMultiplexerPtr Over(Scheduler& scheduler, StreamPtr carrier,
                                                 Events events);

  /// Opens a channel. It can be written to at once. The other side gets `greeting` with it.
  ///   greeting  at most kGreetingBytesMax
  ///   returns   nullptr if the carrier is broken
  [[nodiscard]] LinkChannelPtr Open(std::string_view greeting);

  /// Sends `label` ahead of all later frames, unless it is the one that was sent last.
  void SetLabel(const LinkLabel& label);

  /// Writes at once what the channels have written. Without this call it leaves after the
  /// present turn, or with the requests of the next few turns: see Timer::StartAfterInput.
  void Flush() { carrier_.Flush(); }

  /// Whether a channel has written anything since the last call.
  [[nodiscard]] bool TakeUsed() { return carrier_.TakeUsed(); }

  /// How many channels are open here.
  [[nodiscard]] size_t channels() const { return channels_; }

  /// Breaks the carrier and tells the channels at once. No event of Events follows. Must not be
  /// called from an event of this multiplexer or its channels.
  void Abort();

  /// Closes the carrier. No event of Events follows, but the channels are told from the loop that
  /// they are broken. The pointer is invalid.
  void Close();

 private:
  /// The place of a channel in the list of those that one side has opened. It is free when both
  /// sides have closed the channel.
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
  /// The channel was closed here. May delete this object.
  void Forget(uint32_t number);
  void FreeIfUnused(uint32_t number);
  void Resume();
  void StepAll(void (LinkChannel::*step)());
  void Break(const std::string& reason);
  void DeleteIfUnused();

  Scheduler& scheduler_;
  ChannelCarrier carrier_;
  Stream::Info info_;  // of the carrier, for its channels
  Events events_;
  LinkLabel label_;               // the last one that was sent
  std::unique_ptr<Timer> watch_;  // fires every kAskMs
  int silent_asks_ = 0;           // how often it has fired since the peer was heard

  // Channels by their numbers: those that were opened here, and those of the other side.
  std::array<std::vector<Place>, 2> places_;
  std::vector<uint32_t> free_;  // numbers of places that can be used again here
  size_t channels_ = 0;
  std::vector<uint32_t> resuming_;  // the channels of the present StepAll

  uint32_t data_number_ = 0;  // the channel of the data that is arriving
  size_t data_left_ = 0;      // how much of it is missing
  size_t kept_bytes_ = 0;     // the beginning of an unfinished frame, in space_
  std::array<char, size_t{64} << 10> space_;

  bool from_loop_ = false;  // in an event of the carrier or the timer
  bool closed_ = false;
};

}  // namespace cloakroom
