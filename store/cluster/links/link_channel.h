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

/// One multiplexed stream of a StreamMultiplexer. In addition to the Stream contract:
///
/// - Data accepted by TryWrite is sent in the same iteration, batched with other channels' data.
/// - A channel that stops reading receives at most kWindowBytes, and blocks no other channel.
/// - There is no half-close. Once the peer has closed, pending writes cause the Broken event.
class LinkChannel final : public Stream {
 public:
  /// The flow-control window: how much unread data a side may have outstanding.
  static constexpr size_t kWindowBytes = size_t{64} << 10;

  /// Describes the carrier, without its fd.
  [[nodiscard]] Info info() const override { return info_; }

  void SetEvents(StreamEvents* events) override { events_ = events; }
  void StartReading() override;
  void StopReading() override { reading_ = false; }
  [[nodiscard]] size_t TryWrite(std::string_view bytes) override;
  void Write(std::string bytes, size_t from) override;
  [[nodiscard]] size_t Unwritten() const override;
  void SetKeepAlive(int /*seconds*/) override {}  // the carrier's creator sets this
  void Close() override;

  // For the multiplexer.

  /// The state of the other end.
  enum class Peer : uint8_t {
    kOpen,
    kEnded,  // closed, and all its data has arrived
    kCut,    // closed, and its data was truncated
  };

  /// Close calls `on_close`. `carrier` must stay alive until then.
  LinkChannel(ChannelCarrier& carrier, uint32_t number, Info info, std::function<void()> on_close)
      : carrier_(carrier),
        number_(number),
        info_(std::move(info)),
        on_close_(std::move(on_close)) {}
  /// Schedules a call to Resume from the event loop.
  void Later();

  // For the multiplexer, from the loop.

  /// Charges `size_bytes` to the receive window. False: the peer has exceeded its credit.
  [[nodiscard]] bool Expect(size_t size_bytes);
  void Take(std::string_view bytes);
  void PeerClosed(Peer how);
  void AddCredit(size_t size_bytes);
  /// Delivers all pending events.
  void Step();
  /// Runs the Step scheduled by ChannelCarrier::Later.
  void Resume();
  /// Runs the Step scheduled by ChannelCarrier::AwaitCapacity.
  void OnCapacity();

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
  size_t unreturned_bytes_ = 0;           // read, but not yet returned as credit
  size_t credit_bytes_ = kWindowBytes;    // how much may still be sent
  std::string write_;                     // the data of the current Write
  size_t written_bytes_ = 0;              // how much of write_ has been sent

  Peer peer_ = Peer::kOpen;
  bool reading_ = false;
  bool writing_ = false;          // the Written event is pending
  bool end_told_ = false;         // the Ended event was delivered
  bool broken_ = false;           // the Broken event was delivered
  bool resumes_ = false;          // the multiplexer will call Resume soon
  bool awaits_capacity_ = false;  // the multiplexer will call OnCapacity
  bool from_loop_ = false;        // inside a call from the multiplexer
  bool closed_ = false;
};
using LinkChannelPtr = std::unique_ptr<LinkChannel, Closer>;

}  // namespace cloakroom
