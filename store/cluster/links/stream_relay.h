#pragma once

#include <array>
#include <cstddef>
#include <functional>
#include <span>
#include <string>

#include "store/env/network.h"

namespace cloakroom {

/// Relays bytes in both directions between two streams, until either ends. While one stream is not
/// writable, the relay stops reading from the other.
class StreamRelay {
 public:
  /// `ended` is called once, from the loop. It may destroy the relay.
  StreamRelay(StreamPtr from, std::function<void()> ended);
  StreamRelay(const StreamRelay&) = delete;
  StreamRelay& operator=(const StreamRelay&) = delete;

  /// Attaches the second stream and starts reading.
  void Join(StreamPtr to);

 private:
  class End final : public StreamEvents {
   public:
    explicit End(StreamRelay& relay) : relay_(relay) {}
    void Take(StreamPtr stream);
    void Join(End& other);

    // StreamEvents
    [[nodiscard]] std::span<char> ReadSpace() override { return relay_.space_; }
    void Received(size_t size_bytes) override;
    void Ended() override { relay_.ended_(); }
    void Broken() override { relay_.ended_(); }
    void Written() override { other_->stream_->StartReading(); }

   private:
    StreamRelay& relay_;
    StreamPtr stream_;
    End* other_ = nullptr;
  };

  const std::function<void()> ended_;
  End from_{*this};
  End to_{*this};
  std::string out_;
  std::array<char, size_t{64} << 10> space_;
};

}  // namespace cloakroom
