#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "store/cluster/links/channel_carrier.h"
#include "store/env/network.h"

namespace cloakroom {

/// One of the streams in a StreamMultiplexer. It keeps all promises of a Stream. In addition:
///
/// - What TryWrite takes leaves in the same pass of the loop, together with what other channels
///   write.
/// - Of a channel that does not read, the peer sends at most kWindowBytes. Other channels go on.
/// - Close is the only way to end a channel. So a peer that has ended its side reads nothing more,
///   and Broken follows if there is anything to write.
class LinkChannel final : public Stream {
 public:
  /// How much one side may send before the other side has read it.
  static constexpr size_t kWindowBytes = size_t{64} << 10;

  /// Describes the carrier, without its fd.
  [[nodiscard]] Info info() const override { return info_; }

  void SetEvents(StreamEvents* events) override { events_ = events; }
  void StartReading() override;
  void StopReading() override { reading_ = false; }
  [[nodiscard]] size_t TryWrite(std::string_view bytes) override;
  void Write(std::string bytes, size_t from) override;
  [[nodiscard]] size_t Unwritten() const override;
  void SetKeepAlive(int /*seconds*/) override {}  // whoever has made the carrier looks after it
  void Close() override;

  // For the multiplexer.

  /// What is known of the other side.
  enum class Peer : uint8_t {
    kOpen,
    kEnded,  // closed, and all that it has written has arrived
    kCut,    // closed, and something is missing
  };

  /// `on_close` is called by Close. `carrier` must last until then.
  LinkChannel(ChannelCarrier& carrier, uint32_t number, Info info, std::function<void()> on_close)
      : carrier_(carrier),
        number_(number),
        info_(std::move(info)),
        on_close_(std::move(on_close)) {}
  /// Has Resume called from the loop, soon.
  void Later();

  // For the multiplexer, from the loop.

  /// Whether the peer may send `size_bytes` now.
  [[nodiscard]] bool Expect(size_t size_bytes);
  void Take(std::string_view bytes);
  void PeerClosed(Peer how);
  void AddCredit(size_t size_bytes);
  /// Tells all that is due.
  void Step();
  /// The Step that ChannelCarrier::Later has noted.
  void Resume();
  /// The Step that ChannelCarrier::AwaitRoom has noted.
  void GotRoom();

 private:
  class FromLoop;

  ~LinkChannel() = default;

  [[nodiscard]] size_t HandOut(std::string_view bytes);
  void ReturnCredit(size_t size_bytes);
  [[nodiscard]] size_t Put(std::string_view bytes);
  void TellEnd();
  void WriteOn();

  ChannelCarrier& carrier_;
  const uint32_t number_;
  Info info_;
  const std::function<void()> on_close_;
  StreamEvents* events_ = nullptr;

  std::string waiting_;                   // received, but not read
  size_t expected_bytes_ = kWindowBytes;  // how much the peer may still send
  size_t unreturned_bytes_ = 0;           // read, but the peer does not know it yet
  size_t credit_bytes_ = kWindowBytes;    // how much may still be sent
  std::string write_;                     // the present Write
  size_t written_bytes_ = 0;              // of write_

  Peer peer_ = Peer::kOpen;
  bool reading_ = false;
  bool writing_ = false;      // Written is yet to be told
  bool end_told_ = false;     // the event Ended
  bool broken_ = false;       // the event Broken was told
  bool resumes_ = false;      // the multiplexer will call Resume soon
  bool awaits_room_ = false;  // the multiplexer will call GotRoom
  bool from_loop_ = false;    // in a call of the multiplexer
  bool closed_ = false;
};
using LinkChannelPtr = std::unique_ptr<LinkChannel, Closer>;

}  // namespace cloakroom
